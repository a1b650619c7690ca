//! Tells a request's size from its pieces, before it is complete or inflated.

/// What gRPC puts before a message: whether it is compressed, and its length.
pub(crate) const PREFIX_BYTES: usize = 5;

#[derive(Default)]
pub(crate) struct RequestSize {
    is_grpc: bool,
    largest: usize,
    /// Of the current message.
    received: usize,
    prefix: [u8; PREFIX_BYTES],
    /// The last four bytes, in which gzip stores the inflated size.
    tail: u32,
}

impl RequestSize {
    pub(crate) fn new(is_grpc: bool) -> Self {
        Self {
            is_grpc,
            ..Self::default()
        }
    }

    /// The size of the largest message, as far as it is known.
    pub(crate) fn largest(&self) -> usize {
        self.largest
    }

    /// The size of the gRPC message that has begun to arrive, or 0.
    pub(crate) fn arriving(&self) -> usize {
        if self.received > 0 {
            self.announced()
        } else {
            0
        }
    }

    /// Returns the size of the largest gRPC message that a piece completes. `left` is the rest of
    /// `Content-Length`.
    pub(crate) fn note(&mut self, mut piece: &[u8], left: usize) -> usize {
        if !self.is_grpc {
            self.received += piece.len();
            self.largest = self.received.saturating_add(left);
            return 0;
        }
        let mut completed = 0;
        while !piece.is_empty() {
            let missing = self.announced() - self.received;
            let (part, rest) = piece.split_at(missing.min(piece.len()));
            completed = completed.max(self.note_part(part));
            piece = rest;
        }
        completed
    }

    /// The current message's size on the wire, or that of its prefix until that is complete.
    fn announced(&self) -> usize {
        let [_, length @ ..] = self.prefix;
        match self.received {
            ..PREFIX_BYTES => PREFIX_BYTES,
            _ => PREFIX_BYTES + u32::from_be_bytes(length) as usize,
        }
    }

    /// Returns the message's size if this part completes it, or else 0.
    fn note_part(&mut self, part: &[u8]) -> usize {
        for (to, byte) in self.prefix.iter_mut().skip(self.received).zip(part) {
            *to = *byte;
        }
        for byte in &part[part.len().saturating_sub(4)..] {
            self.tail = (self.tail >> 8) | (u32::from(*byte) << 24);
        }
        self.received += part.len();
        let announced = self.announced();
        let mut completed = 0;
        if self.received == announced {
            let inflated = if self.prefix[0] == 1 { self.tail } else { 0 };
            (completed, self.received) = (announced + inflated as usize, 0);
        }
        self.largest = self.largest.max(announced).max(completed);
        completed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_message_counts_inflated_however_the_stream_is_cut() {
        for (compressed, expected) in [(0, 11), (1, 11 + (1 << 20))] {
            let message = [compressed, 0, 0, 0, 6, 9, 9, 0, 0, 16, 0];
            let bytes = [&[0; 5][..], &message, &[0, 0, 0, 0, 1, 9]].concat();
            for length in 1..=bytes.len() {
                let mut size = RequestSize::new(true);
                let completed = bytes.chunks(length).map(|it| size.note(it, 0)).max();
                assert_eq!((completed, size.largest()), (Some(expected), expected));
                assert_eq!(size.arriving(), 0);
            }
        }
    }

    #[test]
    fn a_request_counts_with_its_announced_size() {
        for (is_grpc, piece, expected) in [(true, &[0, 0, 0, 1, 0][..], 261), (false, b"{", 100)] {
            let mut size = RequestSize::new(is_grpc);
            assert_eq!((size.note(piece, 99), size.largest()), (0, expected));
        }
    }
}
