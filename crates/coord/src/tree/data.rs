//! A znode's data, stored so that a large tree of short znodes needs little memory.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::kv::{Blob, Bytes};

/// Copying this much takes about as long as finding the znode.
const OWNED_BYTES_MAX: usize = 1 << 10;

/// Bytes or null, which clients tell from empty. It is encoded as an `Option<Blob>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Data {
    /// Short data. A reference count could push them into the allocator's next size class.
    Owned(Box<[u8]>),
    /// Long data, or null. Creating or deleting a child clones the parent, which must stay cheap.
    Shared(Option<Arc<Blob>>),
}

impl Data {
    pub(super) fn of(data: Option<&Blob>) -> Self {
        match data {
            Some(data) if data.len() <= OWNED_BYTES_MAX => Self::Owned(data.as_bytes().into()),
            _ => Self::Shared(data.cloned().map(Arc::new)),
        }
    }

    pub(super) fn as_bytes(&self) -> Option<&[u8]> {
        match self {
            Self::Owned(bytes) => Some(bytes),
            Self::Shared(blob) => blob.as_deref().map(Blob::as_bytes),
        }
    }

    pub(super) fn to_blob(&self) -> Option<Blob> {
        match self {
            Self::Owned(bytes) => Some(Blob::from(&**bytes)),
            Self::Shared(blob) => blob.as_deref().cloned(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.as_bytes().map_or(0, <[u8]>::len)
    }
}

impl Serialize for Data {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.as_bytes().map(Bytes).serialize(to)
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Self::of(Option::<Blob>::deserialize(from)?.as_ref()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_of_any_length_are_stored_like_an_optional_blob() {
        for length in [
            None,
            Some(0),
            Some(OWNED_BYTES_MAX),
            Some(OWNED_BYTES_MAX + 1),
        ] {
            let blob = length.map(|length| Blob::from(vec![200; length]));
            let data = Data::of(blob.as_ref());
            let stored = postcard::to_allocvec(&data).unwrap();
            assert_eq!(stored, postcard::to_allocvec(&blob).unwrap());
            assert_eq!(data.to_blob(), blob);
            assert_eq!(postcard::from_bytes(&stored), Ok(data));
        }
    }

    #[test]
    fn a_copy_shares_long_data() {
        let data = Data::of(Some(&vec![0; OWNED_BYTES_MAX + 1].into()));
        let address = |data: &Data| data.as_bytes().map(<[u8]>::as_ptr);
        assert_eq!(address(&data.clone()), address(&data));
        assert_eq!(size_of::<Data>(), size_of::<Blob>());
    }
}
