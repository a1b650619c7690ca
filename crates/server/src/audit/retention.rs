//! Which files of the audit log have expired.

use quorate_coord::RECORD_KEPT_MS_MIN as KEPT_MS_MIN;
use quorate_record::{Change, Item};
use quorate_storage::{RecordReader, StorageError};
use quorate_text::KEEP_RECORD_AT_LEVEL2;
use quorate_types::WallTime;

/// The size of the items in a log without a retention.
pub(super) const BYTES_MAX: u64 = 1 << 30;

/// The time before which items must expire, if the files have more than so many bytes. Those of the
/// last hour stay.
pub(super) fn fits_from(reader: &RecordReader, bytes_max: u64, now: WallTime) -> Option<WallTime> {
    let (firsts, mut bytes) = (reader.folder.firsts(), 0);
    let last_to_go = firsts.iter().rposition(|first| {
        bytes += reader.folder.size_bytes(*first);
        bytes > bytes_max
    })?;
    let oldest_kept = reader.read(*firsts.get(last_to_go + 1)?, 1).pop()?;
    // A file goes once the first item of the next one has expired.
    let before = Item::decode(&oldest_kept).ok()?.at.0 + 1;
    Some(WallTime(before.min(now.0.saturating_sub(KEPT_MS_MIN))))
}

/// Deletes the files before the last one that begins with an expired item, up to number `until`.
pub(super) fn delete_expired(
    reader: &RecordReader,
    until: u64,
    young: WallTime,
) -> Result<(), StorageError> {
    let firsts = reader.folder.firsts();
    let mut expired = 0;
    for (at, first) in firsts
        .iter()
        .enumerate()
        .skip(1)
        .take_while(|it| young.0 > 0 && *it.1 <= until)
    {
        // A damaged item has no time, so the next file decides.
        if reader.is_older(*first, young) {
            expired = at;
        } else if !reader.read(*first, 1).is_empty() {
            break;
        }
    }
    if expired > 0 || firsts.first() == Some(&0) {
        reader.folder.set_unexpired(expired == 0)?;
    }
    for first in &firsts[..expired] {
        reader.folder.sync_hashes()?;
        reader.folder.delete(*first)?;
    }
    Ok(())
}

/// The time before which a former retention may have deleted items. Below feature level 3 the
/// state forgets that setting, so this looks for the last item that changed it.
pub(super) fn expired_at_level2(reader: &RecordReader) -> WallTime {
    if reader.folder.is_unexpired() {
        return WallTime(0);
    }
    let sets_retention = |change: &Change| match change {
        Change::Ordered { what, .. } => what.as_stored().starts_with(KEEP_RECORD_AT_LEVEL2),
        _ => false,
    };
    let files = reader.folder.firsts().into_iter();
    let items = files.flat_map(|first| reader.proven(first, reader.folder.read_from(first)));
    let mut changes = items
        .flat_map(|it| Item::decode(&it))
        .filter(|it| it.changes.iter().any(sets_retention));
    WallTime(
        changes
            .next_back()
            .map_or(0, |it| it.at.0.saturating_sub(KEPT_MS_MIN)),
    )
}

#[cfg(test)]
mod tests {
    use quorate_record::{Frontier, hash_of};
    use quorate_storage::{RecordFiles, RecordFolder};
    use quorate_types::{LogIndex, Principal, Revision, Term, TraceId};

    use super::*;

    #[test]
    fn only_files_with_nothing_but_expired_items_may_be_gone() {
        let dir = tempfile::tempdir().unwrap();
        let (folder, mut tree) = (RecordFolder::of(dir.path()), Frontier::default());
        let mut files = RecordFiles::open(folder.clone(), 0).unwrap();
        for number in 0..12 {
            let item = Item {
                index: LogIndex(number),
                term: Term(1),
                revision: Revision(1),
                at: WallTime(number + u64::from(number == 11) * KEPT_MS_MIN),
                by: Principal::new("ada").unwrap(),
                trace: TraceId::default(),
                changes: Vec::from_iter((number == 11).then(|| {
                    let mut what = quorate_text::Text::from(quorate_text::Message::KeepRecord {
                        kept_ms: None,
                    });
                    what.adapt_to(quorate_types::FeatureLevel(2));
                    Change::Ordered {
                        what,
                        on: Vec::new(),
                        approvals: None,
                    }
                })),
            };
            if number % 3 == 0 {
                files.begin_file().unwrap();
            }
            files.append(number, &item.encode()).unwrap();
            tree.add(hash_of(&item.encode()));
        }
        let reader = RecordReader { folder, tree };
        let (late, newest) = (WallTime(9 * KEPT_MS_MIN), reader.folder.size_bytes(9));
        assert_eq!(fits_from(&reader, u64::MAX, late), None);
        assert_eq!(fits_from(&reader, newest, late), Some(WallTime(10)));
        let soon = WallTime(KEPT_MS_MIN + 4);
        assert_eq!(fits_from(&reader, newest, soon), Some(WallTime(4)));
        for (until, young, first) in [(12, 3, 0), (5, 12, 3), (12, 7, 6)] {
            delete_expired(&reader, until, WallTime(young)).unwrap();
            assert_eq!(reader.first_kept(WallTime(young)), first);
            assert_eq!(reader.read(first, 9).len(), 3);
            // While the first file is there, no former retention can explain its later loss.
            let excused = if first == 0 { 0 } else { 11 };
            assert_eq!(expired_at_level2(&reader), WallTime(excused));
        }
        reader.folder.delete(6).unwrap();
        assert_eq!(reader.first_kept(WallTime(7)), 0);
    }
}
