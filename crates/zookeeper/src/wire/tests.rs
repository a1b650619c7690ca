//! Real clients and `quorate-trials zookeeper-diff` check what the bytes mean.

use quorate_coord::tree::{Create, Write};

use super::*;
use crate::Incoming;

fn multi() -> Request {
    let create = Write::Create(Create::open("/a", b"data", Create::SEQUENTIAL));
    let (path, version) = ("/b".into(), 3);
    Request::Multi(vec![create, Write::Check { path, version }])
}

#[test]
fn every_prefix_of_a_request_is_malformed() {
    let mut frame = Vec::new();
    multi().encode(7, &mut frame);
    assert_eq!(Request::decode(&frame[4..]), Ok((7, multi())));
    for end in 4..frame.len() {
        assert_eq!(Request::decode(&frame[4..end]), Err(Malformed::Truncated));
    }
}

#[test]
fn damaged_frames_never_panic() {
    let (mut random, mut frame) = (fastrand::Rng::with_seed(1), Vec::new());
    multi().encode(7, &mut frame);
    for _ in 0..100_000 {
        let mut damaged = frame[4..].to_vec();
        for _ in 0..random.u8(1..4) {
            let at = random.usize(..damaged.len());
            damaged[at] = [0, 0x7f, 0xff, random.u8(..)][random.usize(..4)];
        }
        let _ = (Request::decode(&damaged), Hello::decode(&damaged));
        let _ = Incoming::decode(&damaged, Some((7, &multi())));
    }
}

#[test]
fn length_is_checked_before_its_frame_has_arrived() {
    assert_eq!(frame_length(10_i32.to_be_bytes(), 10), Ok(10));
    let too_large = Malformed::TooLarge { found: 11, max: 10 };
    assert_eq!(frame_length(11_i32.to_be_bytes(), 10), Err(too_large));
    assert!(frame_length((-1_i32).to_be_bytes(), usize::MAX).is_err());
}
