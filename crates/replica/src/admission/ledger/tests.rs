//! The expected decisions of the ledger.

use super::*;
use crate::admission::Cost;

const MIB: usize = 1 << 20;
const LIMIT: u64 = 1_000 << 20;

/// A server with this percentage of 1,000 MiB in use.
fn at(percent: u64) -> Ledger {
    Ledger {
        limit: Some(LIMIT),
        resident: LIMIT / 100 * percent,
        ..Ledger::default()
    }
}

fn write(class: Class, growth: Growth, bytes: u64) -> Use {
    let cost = Cost {
        units: bytes,
        bytes,
    };
    Use::Write(WriteCost {
        class,
        cost,
        growth,
    })
}

fn share(budget: Budget, held: usize) -> Share {
    Share { budget, held }
}

/// The percentage in use from which each use is refused; 100 if it never is. The columns: no other
/// load; clients have a backlog; a peer is tight; a peer is full; the reserve is a tenth.
#[test]
fn each_use_is_refused_from_its_own_level() {
    use Budget::{KeyLists, Other, Streams, VitalStreams};
    use Class::{BulkWrites, VitalWrites, Writes};
    let piece = |bytes, unsent| Use::StreamPiece { bytes, unsent };
    let backup = |percent| Use::Backup {
        began: at(percent).pressure(),
    };
    #[rustfmt::skip]
    let table = [
        (Use::Connection,                                    [ 87,  87,  87,  87,  87]),
        (Use::VitalConnection,                               [ 93,  93,  93,  93,  93]),
        (Use::Call(12 << 10, share(Other, 32 << 10)),        [100, 100, 100, 100, 100]),
        (Use::Call(MIB, share(Other, 100 * MIB)),            [ 61,  61,  61,  61,  61]),
        (Use::Call(8 << 10, share(Streams, 31 * MIB)),       [100, 100, 100, 100, 100]),
        (Use::Call(8 << 10, share(Streams, 32 * MIB)),       [ 74,  74,  74,  74,  74]),
        (Use::Call(4 << 10, share(VitalStreams, 32 << 10)),  [100, 100, 100, 100, 100]),
        (Use::Call(4 << 10, share(VitalStreams, 250 * MIB)), [ 93,  93,  93,  93,  93]),
        (Use::Decoding(2_047),                               [100, 100, 100, 100, 100]),
        (Use::Decoding(4 * MIB),                             [ 88,  88,  88,  88,  88]),
        (Use::Renewal,                                       [100, 100, 100, 100, 100]),
        (write(BulkWrites, Growth::Data, 16 << 10),          [ 65,  65,   0,   0,  55]),
        (write(Writes, Growth::Data, 100),                   [ 80,  80,  80,   0,  70]),
        (write(VitalWrites, Growth::Contenders, 16 << 10),   [ 87,  87,  87,  80,  77]),
        (write(VitalWrites, Growth::Contenders, 100),        [ 90,  90,  90,  80,  80]),
        (write(VitalWrites, Growth::Reports, 10 << 20),      [ 84,  84,  84,  77,  84]),
        (write(VitalWrites, Growth::Reports, 100),           [ 90,  90,  90,  80,  90]),
        (write(BulkWrites, Growth::None, 100),               [100, 100, 100, 100, 100]),
        (Use::Deletions,                                     [ 87,  87,  87,  87,  87]),
        (Use::Answer(4_095),                                 [100, 100, 100, 100, 100]),
        (Use::Answer(4_096),                                 [100,  65, 100, 100, 100]),
        (Use::Answer(MIB),                                   [ 65,  65,  65,  65,  65]),
        (Use::Answer(300 * MIB),                             [ 51,  51,  51,  51,  51]),
        (Use::ReservedAnswer(MIB - 1),                       [100,  65, 100, 100, 100]),
        (Use::ReservedAnswer(100 * MIB),                     [ 65,  56,  65,  65,  65]),
        (Use::Reservation(8_191),                            [100, 100, 100, 100, 100]),
        (Use::Reservation(MIB),                              [100,  65, 100, 100, 100]),
        (Use::Reservation(100 * MIB),                        [ 71,  56,  71,  71,  71]),
        (Use::Outgoing(4_095),                               [100, 100, 100, 100, 100]),
        (Use::Outgoing(300 * MIB),                           [100,  65, 100, 100, 100]),
        (Use::RangePart,                                     [100,  65, 100, 100, 100]),
        (Use::Stream,                                        [ 87,  87,  87,  87,  87]),
        (Use::Watch { siblings: 9_999 },                     [ 87,  87,  87,  87,  87]),
        (Use::Watch { siblings: 10_000 },                    [ 65,  65,  65,  65,  65]),
        (Use::Observer { entries: 8 },                       [100, 100, 100, 100, 100]),
        (Use::Observer { entries: 9 },                       [ 87,  87,  87,  87,  87]),
        (Use::ReadAhead(4_095, share(KeyLists, 300 * MIB)),  [100, 100, 100, 100, 100]),
        (Use::ReadAhead(4_096, share(KeyLists, 100 * MIB)),  [ 61,  61,  61,  61,  61]),
        (piece(4_095, 0),                                    [100, 100, 100, 100, 100]),
        (piece(1, 32 << 10),                                 [ 87,  87,  87,  87,  87]),
        (piece(1, 512 << 10),                                [ 87,  65,  87,  87,  87]),
        (piece(128 << 10, 0),                                [ 87,  65,  87,  87,  87]),
        (Use::SlowStreams,                                   [ 50,  50,  50,  50,  40]),
        (Use::LaggingStreams,                                [ 72,  65,  72,  72,  72]),
        (backup(10),                                         [ 87,  87,  87,  87,  87]),
        (backup(82),                                         [ 87,  87,  87,  87,  87]),
        (backup(88),                                         [ 90,  90,  90,  90,  90]),
        (backup(91),                                         [ 93,  93,  93,  93,  93]),
        (backup(95),                                         [ 93,  93,  93,  93,  93]),
        (Use::Recovery,                                      [ 72,  72,  72,  72,  72]),
    ];
    let loads: [fn(&mut Ledger); 5] = [
        |_| {},
        |ledger| ledger.held.unsent = 16 << 20,
        |ledger| ledger.peer = Tight,
        |ledger| ledger.peer = Full,
        |ledger| ledger.reserve = LIMIT / 10,
    ];
    for (wanted, expected) in table {
        let allowed = loads.map(|load| {
            Vec::from_iter((0..100).filter(|percent| {
                let mut ledger = at(*percent);
                load(&mut ledger);
                ledger.allows(wanted)
            }))
        });
        let refused_from = allowed.each_ref().map(|percents| percents.len() as u64);
        assert_eq!(refused_from, expected, "{wanted:?}");
        assert_eq!(allowed, expected.map(|end| Vec::from_iter(0..end)));
    }
}

#[test]
fn renewals_take_a_sixteenth_and_read_ahead_ends_slow_streams_at_half_its_budget() {
    let mut ledger = at(0);
    ledger.held.renewals = LIMIT / 16 - 1_024;
    ledger.held.budgets[Budget::KeyLists as usize] = LIMIT / 8;
    ledger.held.budgets[Budget::Pieces as usize] = LIMIT / 8;
    let uses = [Use::Renewal, Use::SlowStreams, Use::LaggingStreams];
    assert_eq!(uses.map(|wanted| ledger.allows(wanted)), [true; 3]);
    ledger.held.renewals += 1;
    ledger.held.budgets[Budget::KeyLists as usize] += 1;
    let allowed = uses.map(|wanted| ledger.allows(wanted));
    assert_eq!(allowed, [false, false, true]);
    ledger.held.budgets[Budget::Pieces as usize] = LIMIT / 4 + 1;
    assert!(!ledger.allows(Use::LaggingStreams));
}

#[test]
fn a_write_must_fit_into_the_fullest_server() {
    let rooms_mib =
        Pressure::REPORTED.map(|peer| Ledger { peer, ..at(10) }.room(Work::Write) / MIB);
    assert_eq!(rooms_mib, [500, 280, 100, 1]);
}
