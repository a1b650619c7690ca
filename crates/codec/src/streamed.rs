//! Lets postcard decode from a reader. Its own flavor for that needs a buffer of a fixed size.

use std::io::{self, BufRead, BufReader, Read};

use postcard::Error::{DeserializeUnexpectedEnd, WontImplement};
use postcard::de_flavors::Flavor;

pub(crate) struct Streamed<'a> {
    reader: BufReader<&'a mut dyn Read>,
    scratch: Vec<u8>,
}

impl<'a> Streamed<'a> {
    pub(crate) fn new(reader: &'a mut dyn Read) -> Self {
        Self {
            reader: BufReader::new(reader),
            scratch: Vec::new(),
        }
    }
}

impl<'de> Flavor<'de> for Streamed<'de> {
    /// How many bytes are left.
    type Remainder = u64;
    type Source = ();

    fn pop(&mut self) -> postcard::Result<u8> {
        let buffer = self.reader.fill_buf().unwrap_or_default();
        let byte = *buffer.first().ok_or(DeserializeUnexpectedEnd)?;
        self.reader.consume(1);
        Ok(byte)
    }

    /// Nothing can be borrowed from a stream: stored types ask for `string` and `byte_buf`.
    fn try_take_n(&mut self, _: usize) -> postcard::Result<&'de [u8]> {
        Err(WontImplement)
    }

    fn try_take_n_temp<'a>(&'a mut self, count: usize) -> postcard::Result<&'a [u8]>
    where
        'de: 'a,
    {
        self.scratch.clear();
        // The buffer grows with what arrives, so a wrong length takes no memory.
        match ((&mut self.reader).take(count as u64)).read_to_end(&mut self.scratch) {
            Ok(read) if read == count => Ok(&self.scratch),
            _ => Err(DeserializeUnexpectedEnd),
        }
    }

    fn finalize(mut self) -> postcard::Result<u64> {
        io::copy(&mut self.reader, &mut io::sink()).map_err(|_| DeserializeUnexpectedEnd)
    }
}
