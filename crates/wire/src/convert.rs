//! Conversions between generated messages and plain types. Incoming messages are validated here:
//! names, sizes, missing fields.

mod access;
mod call;
mod divergence;
mod error;
mod group;
mod insight;
mod malformed;
mod mapping;
mod operation;
mod operation_details;
mod options;
mod overload;
mod proof;
mod record;
mod replica;
mod replica_calls;
mod shard;
mod status;
mod stream;
mod tenure;
mod tree;

use prost::Message;
use quorate_types::{ContractVersion, NAME_BYTES_MAX, RequestId};

use crate::api::{ApiError, ApiErrorKind, BATCH_MAX, Freshness, Mutation, SPEC_BYTES_MAX};
use crate::proto;
use malformed::Malformed;
use mapping::{decode, required_field, same_fields, same_variants};

pub(crate) use error::{CODE_KEY, is_oversize, status_of};
pub use error::{error_of, never_sent, shorten_message, without_etcd_prefix};
pub(crate) use malformed::MalformedRequests;
pub(crate) use mapping::Convert;
pub(crate) use replica_calls::sift_reports;

/// The result of decoding.
type Decoded<T> = Result<T, ApiError>;

fn missing(what: &str) -> ApiError {
    ApiError::invalid(format!("field `{what}` is missing"))
}

fn required<T>(field: Option<T>, what: &str) -> Decoded<T> {
    field.ok_or_else(|| missing(what))
}

fn not_known(what: &str, value: i32) -> ApiError {
    match value {
        0 => missing(what),
        _ => ApiError::invalid(format!(
            "field `{what}` has the unknown value {value}; upgrade this side"
        )),
    }
}

fn prefix(prefix: String) -> Decoded<String> {
    if prefix.len() > NAME_BYTES_MAX {
        let bytes = prefix.len();
        return Err(ApiError::invalid(format!(
            "the prefix has {bytes} bytes; at most {NAME_BYTES_MAX} are allowed"
        )));
    }
    Ok(prefix)
}

fn batch_size(what: &str, len: usize) -> Decoded<()> {
    if len > BATCH_MAX {
        return Err(ApiError::invalid(format!(
            "{len} {what} in one request; at most {BATCH_MAX} are allowed"
        )));
    }
    Ok(())
}

fn spec_size(what: &str, spec: &impl Message) -> Decoded<()> {
    let bytes = spec.encoded_len();
    if bytes > SPEC_BYTES_MAX {
        return Err(ApiError::invalid(format!(
            "{what} has {bytes} bytes; at most {SPEC_BYTES_MAX} are allowed"
        )));
    }
    Ok(())
}

fn request_id(bytes: &[u8]) -> Decoded<RequestId> {
    let found = bytes.len();
    let bytes: [u8; 16] = bytes.try_into().map_err(|_| {
        ApiError::invalid(format!(
            "`request_id` has {found} bytes; it must be 16 random bytes"
        ))
    })?;
    let id = u128::from_be_bytes(bytes);
    if id == 0 {
        return Err(ApiError::invalid(
            "`request_id` is all zero; it must be 16 random bytes",
        ));
    }
    Ok(RequestId(id))
}

fn contract(version: u32) -> Decoded<ContractVersion> {
    if version == 0 {
        return Err(ApiError::invalid(
            "the contract version is 0; the first is 1",
        ));
    }
    Ok(ContractVersion(version))
}

impl Convert<Option<proto::Mutation>> for Mutation {
    fn decode(mutation: Option<proto::Mutation>) -> Decoded<Self> {
        let mutation = required(mutation, "mutation")?;
        Ok(Self {
            request_id: request_id(&mutation.request_id)?,
            contract: contract(mutation.contract)?,
        })
    }

    fn encode(self) -> Option<proto::Mutation> {
        let request_id = self.request_id.0.to_be_bytes().to_vec();
        Some(proto::Mutation {
            request_id,
            contract: self.contract.0,
        })
    }
}

same_fields! {
    Freshness <=> Freshness { min_revision, stale_ok }
}

/// A missing field means a linearizable read.
impl Convert<Option<proto::Freshness>> for Freshness {
    fn decode(freshness: Option<proto::Freshness>) -> Decoded<Self> {
        decode(freshness.unwrap_or_default())
    }

    fn encode(self) -> Option<proto::Freshness> {
        Some(self.encode())
    }
}

/// The error for an answer that cannot be decoded. A change may have been applied all the same.
pub(crate) fn bad_answer(why: &ApiError) -> ApiError {
    let message = format!("the server's answer does not decode ({why}); it may have been applied");
    ApiError::new(ApiErrorKind::Internal, message)
}

#[cfg(test)]
mod tests;
