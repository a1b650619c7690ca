//! Input from people: files as editors save them, and comma-separated lists.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use crate::exit::Failure;

/// Larger input was named by mistake, and parsing it would take several times its size.
const BYTES_MAX: u64 = 64 << 20;

fn read_bounded(from: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if from.take(BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > BYTES_MAX {
        let why = "it has more than 64 MiB: check its name, or split it";
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    Ok(bytes)
}

/// Reads a file, without a byte order mark.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    let bytes = File::open(path).and_then(read_bounded);
    (bytes.map(without_bom)).map_err(|error| Failure::unreadable(path, error))
}

/// Reads a text file; `-` is standard input.
pub(crate) fn read_text(path: &Path) -> io::Result<String> {
    text(read_bounded(open(path)?)?)
}

fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    Ok(match path.as_os_str() == "-" {
        true => Box::new(io::stdin()),
        false => Box::new(File::open(path)?),
    })
}

/// Like [`read_text`], for a file that may not fit into memory. A line may end with `\r`.
pub(crate) fn read_lines(path: &Path) -> io::Result<impl Iterator<Item = io::Result<String>>> {
    Ok(BufReader::new(open(path)?)
        .split(b'\n')
        .map(|line| text(line?)))
}

/// Strips in place, since the file may be large.
fn without_bom(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.drain(..bytes.len() - quorate_wire::strip_bom(&*bytes).len());
    bytes
}

fn text(bytes: Vec<u8>) -> io::Result<String> {
    let is_wide = bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff");
    String::from_utf8(without_bom(bytes)).map_err(|_| {
        let why = if is_wide {
            "it is UTF-16: save it as UTF-8"
        } else {
            "it is not UTF-8"
        };
        io::Error::new(io::ErrorKind::InvalidData, why)
    })
}

/// Fails if there are any. A check refuses the mistakes of which a service only warns, because a
/// service must start again after an upgrade.
pub(crate) fn refuse_slips(slips: impl IntoIterator<Item = String>) -> Result<(), Failure> {
    let slips = Vec::from_iter(slips);
    match slips.is_empty() {
        true => Ok(()),
        false => Err(Failure::usage(slips.join("; also "))),
    }
}

/// Parses the flag of the numeric setting `name`, which takes units as in a file.
pub(crate) fn setting<T: TryFrom<i128>>(
    name: &'static str,
) -> impl Fn(&str) -> Result<T, String> + Clone {
    move |text| {
        let number = quorate_times::parse_setting(name, text)?;
        T::try_from(number).map_err(|_| format!("`{text}` is out of range"))
    }
}

/// Items separated by commas. Spaces around items and a trailing comma are ignored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct List<T>(Vec<T>);

impl<T: Clone> List<T> {
    /// The items of a flag that may be repeated.
    pub(crate) fn all(lists: &[Self]) -> Vec<T> {
        lists.iter().flat_map(|list| list.0.clone()).collect()
    }
}

fn list<T>(text: &str, item: impl Fn(&str) -> Result<T, String>) -> Result<List<T>, String> {
    let items = text.split(',').map(str::trim);
    let items = items.filter(|text| !text.is_empty()).map(item);
    items.collect::<Result<_, _>>().map(List)
}

/// Parses a list of words.
pub(crate) fn words(text: &str) -> Result<List<String>, String> {
    list(text, |word| Ok(word.to_owned()))
}

/// Parses a list of `key=value`.
pub(crate) fn pairs(text: &str) -> Result<List<(String, String)>, String> {
    list(text, pair)
}

/// Parses `key=value`.
pub(crate) fn pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text
        .split_once('=')
        .ok_or_else(|| format!("`{text}` has no `=`: write key=value"))?;
    if key.is_empty() {
        return Err(format!("`{text}` has no key: write key=value"));
    }
    Ok((key.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_read_as_people_write_them() {
        let read = |text| List::all(&[words(text).unwrap()]);
        assert_eq!(read("http://a, http://b,"), ["http://a", "http://b"]);
        assert_eq!(read("a"), ["a"]);
        assert!(read(" , ").is_empty());
        let read = List::all(&[pairs("zone=a, rack=b").unwrap()]);
        assert_eq!(
            read,
            [("zone", "a"), ("rack", "b")].map(|(k, v)| (k.into(), v.into()))
        );
        assert!(pairs("zone").is_err());
    }

    #[test]
    fn a_mark_of_the_encoding_is_no_part_of_the_text() {
        assert_eq!(
            text(b"\xef\xbb\xbfa = 1\r\n".to_vec()).unwrap(),
            "a = 1\r\n"
        );
        let said = |bytes: &[u8]| text(bytes.to_vec()).unwrap_err().to_string();
        assert!(said(b"\xff\xfea\0").contains("UTF-16"));
        assert!(said(b"\xe4").contains("UTF-8"));
    }

    #[test]
    fn pairs_need_a_key_and_keep_further_equal_signs() {
        assert_eq!(pair("zone=a=b"), Ok(("zone".into(), "a=b".into())));
        assert!(pair("=x").is_err() && pair("zone").is_err());
    }
}
