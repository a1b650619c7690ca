//! Proofs of tenures, and the key sets that verify them.

use std::sync::LazyLock;
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use quorate_keys::MemberKey;
use quorate_types::{FencingToken, ReplicaId, TenureNumber};
use quorate_wire::{ProofKeys, TenureProof};

use crate::input::Input;

const ISSUER: &str = "quorate:7";
const SERVER: ReplicaId = ReplicaId(1);
const NOW_SECONDS: u64 = 1_000;

static KEY: LazyLock<MemberKey> = LazyLock::new(|| MemberKey::from_seed(&[1; 32]));
static SIGNED: LazyLock<String> = LazyLock::new(|| genuine().sign(SERVER, &KEY));

/// Decodes what the first byte selects: a proof, its claims, or a key set.
pub fn run(data: &[u8]) {
    let mut input = Input::new(data);
    let (which, text) = (input.below(3), String::from_utf8_lossy(input.rest()));
    let verify = |proof: &str| keys().verify(proof, UNIX_EPOCH + Duration::from_secs(NOW_SECONDS));
    match which {
        0 => {
            if let Ok(proof) = verify(&text) {
                assert_eq!(proof, genuine(), "a forged proof is accepted");
            }
        }
        1 => {
            if let Ok(proof) = verify(&sign_claims(&text)) {
                assert!(
                    proof.issuer == ISSUER && proof.expires_at > NOW_SECONDS,
                    "{proof:?} is accepted"
                );
                assert_eq!(verify(&proof.sign(SERVER, &KEY)), Ok(proof));
            }
        }
        _ => {
            if let Ok(keys) = ProofKeys::from_jwks(&text) {
                assert_eq!(ProofKeys::from_jwks(&keys.to_jwks()), Ok(keys));
            }
        }
    }
}

/// A valid input of each kind.
pub fn seeds() -> [Vec<u8>; 3] {
    let claims = BASE64.decode(signed_part(1)).expect("we encoded it");
    [
        [&[0], SIGNED.as_bytes()].concat(),
        [vec![1], claims].concat(),
        [&[2], keys().to_jwks().as_bytes()].concat(),
    ]
}

fn signed_part(at: usize) -> &'static str {
    SIGNED.split('.').nth(at).expect("a proof has three parts")
}

/// Claims are only decoded if their signature is valid, which the fuzzer cannot find.
fn sign_claims(claims: &str) -> String {
    let text = format!("{}.{}", signed_part(0), BASE64.encode(claims));
    let signature = BASE64.encode(KEY.sign(text.as_bytes()).to_bytes());
    format!("{text}.{signature}")
}

fn keys() -> ProofKeys {
    ProofKeys {
        issuer: ISSUER.to_owned(),
        keys: [(SERVER, KEY.public())].into(),
    }
}

fn genuine() -> TenureProof {
    TenureProof {
        issuer: ISSUER.to_owned(),
        node: "n1".to_owned(),
        group: "orders/1".to_owned(),
        tenure: TenureNumber(2),
        token: FencingToken(9),
        issued_at: NOW_SECONDS,
        expires_at: NOW_SECONDS + 3,
    }
}
