//! Tells a request's size from its pieces, before it is complete or inflated.

/// What gRPC puts before a message: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;

#[derive(Default)]
pub(super) struct RequestSize {
    is_grpc: bool,
    received: usize,
    prefix: [u8; PREFIX_BYTES],
    /// The last four bytes, in which gzip stores the inflated size.
    tail: u32,
}

impl RequestSize {
    pub(super) fn new(is_grpc: bool) -> Self {
        Self {
            is_grpc,
            ..Self::default()
        }
    }

    /// The size as far as it is known after a piece. `left` is the rest of `Content-Length`.
    pub(super) fn note(&mut self, piece: &[u8], left: usize) -> usize {
        for (to, byte) in self.prefix.iter_mut().skip(self.received).zip(piece) {
            *to = *byte;
        }
        for byte in &piece[piece.len().saturating_sub(4)..] {
            self.tail = (self.tail >> 8) | (u32::from(*byte) << 24);
        }
        self.received += piece.len();
        let [compressed, length @ ..] = self.prefix;
        let whole = PREFIX_BYTES + u32::from_be_bytes(length) as usize;
        match self.is_grpc {
            true if compressed == 1 && self.received == whole => whole + self.tail as usize,
            true => whole.max(self.received),
            false => self.received.saturating_add(left),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compressed_request_counts_inflated_however_it_is_cut() {
        for (compressed, expected) in [(0, 11), (1, 11 + (1 << 20))] {
            for length in 1..=11 {
                let (bytes, mut size) = (
                    [compressed, 0, 0, 0, 6, 9, 9, 0, 0, 16, 0],
                    RequestSize::new(true),
                );
                assert_eq!(
                    bytes.chunks(length).map(|it| size.note(it, 0)).max(),
                    Some(expected)
                );
            }
        }
        assert_eq!(RequestSize::new(true).note(&[0, 0, 0, 1, 0], 0), 261);
        assert_eq!(RequestSize::new(false).note(b"{", 99), 100);
    }
}
