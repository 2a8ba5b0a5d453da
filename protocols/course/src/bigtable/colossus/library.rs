//! The client library and its curator: the steps of each file operation.
//!
//! A file is one row in Bigtable, which lists its extents. An operation on names touches only rows.
//! The data goes directly between the library and the D servers.

use std::ops::Range;

use seedbed_common::Content;
use seedbed_services::files::{FileOp, FileRet, ListedFile};
use seedbed_services::kv::{KvOp, KvRet, Text};
use seedbed_sim::{Answer, OpId, VecSet};

use super::extent::{self, EMPTY_FILE, FileExtent, key_of, name_of};
use super::job::FileJob;
use super::stripe::Stripe;
use super::{Colossus, ColossusCtx};

impl Colossus {
    /// Takes the first step of a client's operation.
    pub(super) fn start_operation(&mut self, ctx: &mut ColossusCtx<'_>, id: OpId, op: FileOp) {
        // A client has one operation at a time. A new one replaces the old one, and a repeated one
        // is already in progress.
        if self.jobs.get(&id.client).is_some_and(|waiting| waiting.job.id.number >= id.number) {
            return;
        }
        let job = FileJob::new(ctx, id);
        match op {
            FileOp::Create(name) => {
                let create = KvOp::CompareAndSet(key_of(&name), "".into(), EMPTY_FILE.into());
                self.call_bigtable(ctx, job, create, reply_done);
            }
            FileOp::Remove(name) => {
                self.call_bigtable(ctx, job, KvOp::Delete(key_of(&name)), reply_done);
            }
            FileOp::List(prefix) => {
                let end = format!("{}{}", key_of(&prefix), char::MAX).into();
                self.call_bigtable(ctx, job, KvOp::Scan(key_of(&prefix), end), reply_with_names);
            }
            FileOp::Length(name) => self.read_row(ctx, job, key_of(&name), reply_with_length),
            FileOp::Read(name, offset, len) => {
                self.read_row(ctx, job, key_of(&name), move |node, ctx, job, row| {
                    node.fetch_range(ctx, job, &row, offset, len);
                });
            }
            FileOp::Write(name, offset, content) => {
                self.store_stripe(ctx, job, key_of(&name), Some(offset), &content);
            }
            FileOp::Append(name, content) => {
                self.store_stripe(ctx, job, key_of(&name), None, &content);
            }
            FileOp::Rename(from, to) => {
                let copy = RowCopy { from: key_of(&from), to: key_of(&to), is_rename: true };
                self.read_source(ctx, job, copy);
            }
            FileOp::Snapshot(from, to) => {
                let copy = RowCopy { from: key_of(&from), to: key_of(&to), is_rename: false };
                self.read_source(ctx, job, copy);
            }
            FileOp::Seal(_) => ctx.reject(id),
        }
    }
}

fn reply_done(_: &mut Colossus, ctx: &mut ColossusCtx<'_>, job: FileJob, _: KvRet) {
    ctx.reply(job.id, FileRet::Done);
}

fn reply_with_names(_: &mut Colossus, ctx: &mut ColossusCtx<'_>, job: FileJob, scanned: KvRet) {
    let KvRet::All(rows) = scanned else { return };
    // The names sort differently from their keys.
    let names: VecSet<_> = rows.iter().map(|(key, _)| name_of(key)).collect();
    let files = names.into_iter().map(|name| ListedFile { name, holders: Vec::new() });
    ctx.reply(job.id, FileRet::Listed(files.collect()));
}

fn reply_with_length(_: &mut Colossus, ctx: &mut ColossusCtx<'_>, job: FileJob, row: Text) {
    if row.is_empty() {
        return ctx.reply(job.id, FileRet::NoFile);
    }
    ctx.reply(job.id, FileRet::Length(file_size(&extent::parse(&row))));
}

fn file_size(extents: &[FileExtent]) -> u64 {
    extents.iter().map(FileExtent::end).max().unwrap_or(0)
}

/// A write or append: store a new stripe, and then name it in the file's row.
impl Colossus {
    /// Encodes the content, and sends each fragment to a different D server. An append has no
    /// `offset`.
    fn store_stripe(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        mut job: FileJob,
        key: Text,
        offset: Option<u64>,
        content: &Content,
    ) {
        let stripe = self.next_id(ctx);
        let mut holders = Vec::new();
        for _ in 0..self.params.data + self.params.parity {
            let holder = self.choose_holder(ctx, &holders);
            holders.push(holder.expect("`check_roles` demands a D server for each fragment"));
        }
        let data = self.params.data as u8;
        let extent = FileExtent { offset, len: content.len(), stripe, data, holders };
        job.stripes = vec![Stripe::encode(extent, content)];
        self.store_fragments(ctx, job, |node, ctx, job| node.append_extent(ctx, job, key));
    }

    /// This is the commit point. All fragments are durable, and a reader sees the whole write or
    /// none of it. Bigtable orders concurrent appends to a row, so writers need no lease.
    fn append_extent(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob, key: Text) {
        let stripe = &job.stripes[0];
        let has_offset = stripe.extent.offset.is_some();
        let append = KvOp::Append(key.clone(), stripe.extent.encode().into());
        if has_offset {
            return self.call_bigtable(ctx, job, append, reply_done);
        }
        // The offset of a record depends on the extents before it, so the job reads the row again.
        self.call_bigtable(ctx, job, append, |node, ctx, job, _| {
            node.read_row(ctx, job, key, reply_with_offset);
        });
    }
}

fn reply_with_offset(_: &mut Colossus, ctx: &mut ColossusCtx<'_>, job: FileJob, row: Text) {
    let own_stripe = job.stripes[0].extent.stripe;
    match extent::parse(&row).iter().find(|extent| extent.stripe == own_stripe) {
        Some(extent) => ctx.reply(job.id, FileRet::At(extent.start())),
        // The file is gone, or an earlier attempt has appended the record with another stripe.
        None => ctx.answer(job.id, Answer::Unknown),
    }
}

/// A read: get the file's row, fetch the stripes in the range, and decode them.
impl Colossus {
    fn fetch_range(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        mut job: FileJob,
        row: &str,
        offset: u64,
        len: u64,
    ) {
        if row.is_empty() {
            return ctx.reply(job.id, FileRet::NoFile);
        }
        let extents = extent::parse(row);
        let available = file_size(&extents).saturating_sub(offset);
        let range = offset..offset + len.min(available);
        for (position, extent) in extents.iter().enumerate() {
            let later = &extents[position + 1..];
            if extent.overlaps(&range) && !later.iter().any(|later| later.covers(extent)) {
                job.stripes.push(Stripe::stored(extent.clone()));
            }
        }
        self.fetch_fragments(ctx, job, |_, ctx, job| {
            let content = assemble(ctx, &job.stripes, range);
            ctx.reply(job.id, FileRet::Content(content));
        });
    }
}

/// The bytes of a file in `range`. Later stripes overwrite earlier ones, and holes read as zeros.
fn assemble(ctx: &mut ColossusCtx<'_>, stripes: &[Stripe], range: Range<u64>) -> Content {
    let len = range.end - range.start;
    // Blank content can be huge, so the buffer grows only when there are real bytes.
    let mut bytes = Vec::new();
    for stripe in stripes {
        if stripe.has_parity_fragment() {
            ctx.reached("decoded");
        }
        let stripe_start = stripe.extent.start();
        let part_start = range.start.max(stripe_start);
        let part = stripe.decode().part(part_start - stripe_start..range.end - stripe_start);
        let Some(part) = part.bytes() else { return Content::Blank(len) };
        bytes.resize(len as usize, 0);
        let position = (part_start - range.start) as usize;
        bytes[position..position + part.len()].copy_from_slice(part);
    }
    bytes.resize(len as usize, 0);
    bytes.into()
}

/// A snapshot or a rename. Stripes never change, so two rows can share them.
struct RowCopy {
    from: Text,
    to: Text,
    is_rename: bool,
}

/// A snapshot copies a row. A rename then deletes the source. Bigtable cannot change two rows
/// atomically, so both names exist for a moment.
impl Colossus {
    fn read_source(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob, copy: RowCopy) {
        self.read_row(ctx, job, copy.from.clone(), |node, ctx, job, row| {
            node.write_target(ctx, job, copy, row);
        });
    }

    fn write_target(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob, copy: RowCopy, row: Text) {
        if row.is_empty() {
            return self.on_source_missing(ctx, job, copy);
        }
        let put = KvOp::Put(copy.to.clone(), row.clone());
        if !copy.is_rename || copy.from == copy.to {
            return self.call_bigtable(ctx, job, put, reply_done);
        }
        self.call_bigtable(ctx, job, put, |node, ctx, job, _| {
            node.delete_source(ctx, job, copy, row);
        });
    }

    /// Deletes the source only if it still has the copied row. Otherwise a write would be lost.
    fn delete_source(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob, copy: RowCopy, row: Text) {
        let delete = KvOp::CompareAndSet(copy.from.clone(), row, "".into());
        self.call_bigtable(ctx, job, delete, |node, ctx, job, ret| match ret {
            KvRet::Refused => node.read_source(ctx, job, copy),
            _ => ctx.reply(job.id, FileRet::Done),
        });
    }

    /// A repeated rename finds its source gone. The service counts that as a success if the target
    /// exists.
    fn on_source_missing(&mut self, ctx: &mut ColossusCtx<'_>, job: FileJob, copy: RowCopy) {
        let RowCopy { to, is_rename, .. } = copy;
        self.read_row(ctx, job, to, move |_, ctx, job, target| {
            let is_done = is_rename && !target.is_empty();
            ctx.reply(job.id, if is_done { FileRet::Done } else { FileRet::NoFile });
        });
    }
}
