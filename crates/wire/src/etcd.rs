//! etcd's v3 API: the generated messages, clients and servers.
//!
//! Unlike those of `quorate.v1`, these types are used without conversion: etcd's messages are a
//! contract of their own, and plain types would only repeat them
//! (docs/internals/key-space.md#etcds-messages).

/// Keys and their changes.
pub mod mvccpb {
    #![expect(missing_docs, clippy::all, reason = "generated from proto/")]
    include!("generated/mvccpb.rs");
}

/// Users, roles and permissions.
pub mod authpb {
    #![expect(missing_docs, clippy::all, reason = "generated from proto/")]
    include!("generated/authpb.rs");
}

/// Key-value, watch, lease, cluster, maintenance and auth services.
pub mod etcdserverpb {
    #![expect(
        missing_docs,
        unused_qualifications,
        clippy::all,
        clippy::allow_attributes,
        reason = "generated from proto/"
    )]
    include!("generated/etcdserverpb.rs");
}

/// The election service.
pub mod v3electionpb {
    #![expect(
        missing_docs,
        unused_qualifications,
        clippy::allow_attributes,
        reason = "generated from proto/"
    )]
    include!("generated/v3electionpb.rs");
}

/// The lock service.
pub mod v3lockpb {
    #![expect(
        missing_docs,
        unused_qualifications,
        clippy::allow_attributes,
        reason = "generated from proto/"
    )]
    include!("generated/v3lockpb.rs");
}

/// Describes the messages above (a `google.protobuf.FileDescriptorSet`), for the JSON gateway.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("generated/etcd.fds");

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    #[test]
    fn requests_are_read_as_a_client_of_etcd_writes_them() {
        // The recorded request of `etcdctl put a b --lease=7 --prev-kv`.
        let put = [0x0a, 1, b'a', 0x12, 1, b'b', 0x18, 7, 0x20, 1];
        let put = etcdserverpb::PutRequest::decode(put.as_slice()).unwrap();
        let read = (&put.key[..], &put.value[..], put.lease, put.prev_kv);
        assert_eq!(read, (b"a".as_slice(), b"b".as_slice(), 7, true));
        // The only field with a number far from its siblings.
        let compare = etcdserverpb::Compare {
            range_end: "z".into(),
            ..Default::default()
        };
        assert_eq!(compare.encode_to_vec(), [0x82, 0x04, 1, b'z']);
    }

    #[test]
    fn descriptors_name_every_service() {
        let text = String::from_utf8_lossy(FILE_DESCRIPTOR_SET);
        for service in [
            "KV",
            "Watch",
            "Lease",
            "Cluster",
            "Maintenance",
            "Auth",
            "Election",
            "Lock",
        ] {
            assert!(text.contains(service), "{service} is missing");
        }
    }
}
