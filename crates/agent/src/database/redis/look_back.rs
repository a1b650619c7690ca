//! Finds the database that a replication stream has selected at some offset, from the bytes before
//! it. They may begin inside a command, and values may look like commands.

/// Bounds the work for values that consist of such look-alikes.
const WORDS_MAX: usize = 8 << 20;

struct Reader<'a> {
    rest: &'a [u8],
    words_left: usize,
}

impl<'a> Reader<'a> {
    fn length(&mut self, kind: u8) -> Option<usize> {
        let line = self.rest.strip_prefix(&[kind])?;
        let digits = line.iter().take(20).take_while(|it| it.is_ascii_digit());
        let (number, rest) = line.split_at(digits.count());
        self.rest = rest.strip_prefix(b"\r\n")?;
        str::from_utf8(number).ok()?.parse().ok()
    }

    fn word(&mut self) -> Option<&'a [u8]> {
        self.words_left = self.words_left.checked_sub(1)?;
        let length = self.length(b'$')?;
        let (word, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest.strip_prefix(b"\r\n")?;
        Some(word)
    }

    /// Reads commands to the end, and notes each `SELECT`. `None` if anything is no command.
    fn read_all(&mut self, db: &mut Option<u32>) -> Option<()> {
        while !self.rest.is_empty() {
            let arguments = self.length(b'*')?.checked_sub(1)?;
            let is_select = self.word()?.eq_ignore_ascii_case(b"SELECT");
            for _ in 0..arguments {
                let word = self.word()?;
                if is_select {
                    *db = Some(str::from_utf8(word).ok()?.parse().ok()?);
                }
            }
        }
        Some(())
    }
}

/// The database of the last `SELECT` in `bytes`, which end with a command.
///
/// It reads forwards from the first place where that works, and so passes over all values that
/// begin later. A search from the end would take a stored `SELECT` for a command.
pub(super) fn selected_database(bytes: &[u8]) -> Option<u32> {
    let mut reader = Reader {
        rest: bytes,
        words_left: WORDS_MAX,
    };
    (0..bytes.len()).find_map(|start| {
        let mut db = None;
        reader.rest = &bytes[start..];
        reader.read_all(&mut db).map(|()| db)
    })?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(words: &[&str]) -> String {
        let all = words.iter().map(|it| format!("${}\r\n{it}\r\n", it.len()));
        format!("*{}\r\n{}", words.len(), String::from_iter(all))
    }

    #[test]
    fn a_value_that_looks_like_commands_selects_nothing() {
        let fake = command(&["SELECT", "5"]) + &command(&["SET", "k", "v"]);
        let (first, select) = (command(&["INCR", "a"]), command(&["SELECT", "2"]));
        for value in [fake.trim_end(), &fake, &format!("x{fake}x")] {
            let later = command(&["SET", "doc", value]) + &first;
            for cut in 0..=first.len() {
                let begun = &first[cut..];
                let found = |text: String| selected_database(text.as_bytes());
                assert_eq!(found(format!("{begun}{select}{later}")), Some(2));
                assert_eq!(found(format!("{begun}{later}")), None);
            }
        }
    }
}
