//! The stubs and handlers on aarch64. The scratch register is `x17`, which holds no argument.

use std::arch::naked_asm;

use super::{ARE_ARMED, on_call, on_logging};
use crate::linux::native::cpu::{JUMP_BYTES, encode_jump};

/// Saves all registers that may hold an argument around [`on_call`].
#[unsafe(naked)]
pub(super) unsafe extern "C" fn report_call() {
    naked_asm!(
        ".cfi_startproc",
        "adrp x16, {are_armed}",
        "ldrb w16, [x16, :lo12:{are_armed}]",
        "cbz w16, 2f",
        "stp x17, x30, [sp, -224]!",
        ".cfi_adjust_cfa_offset 224",
        ".cfi_rel_offset x30, 8",
        ".irp number, 0, 1, 2, 3, 4, 5, 6, 7, 8",
        r"    str x\number, [sp, 16 + 8 * \number]",
        ".endr",
        ".irp number, 0, 1, 2, 3, 4, 5, 6, 7",
        r"    str q\number, [sp, 96 + 16 * \number]",
        ".endr",
        "mov x2, x30",
        "mov x3, x17",
        "bl {on_call}",
        ".irp number, 0, 1, 2, 3, 4, 5, 6, 7",
        r"    ldr q\number, [sp, 96 + 16 * \number]",
        ".endr",
        ".irp number, 0, 1, 2, 3, 4, 5, 6, 7, 8",
        r"    ldr x\number, [sp, 16 + 8 * \number]",
        ".endr",
        "ldp x17, x30, [sp], 224",
        ".cfi_adjust_cfa_offset -224",
        ".cfi_restore x30",
        "2: br x17",
        ".cfi_endproc",
        are_armed = sym ARE_ARMED,
        on_call = sym on_call,
    )
}

/// Passes the trampoline to [`on_logging`] as the sixth argument.
#[unsafe(naked)]
pub(super) unsafe extern "C" fn wrap_logging() {
    naked_asm!("mov x5, x17", "b {}", sym on_logging)
}

/// The stub at `address` for a function. `None` if its first instruction cannot move.
pub(super) fn assemble_stub(function: &[u8], address: usize, handler: usize) -> Option<Vec<u8>> {
    const ADR_X17_PLUS_8: u32 = 0x1000_0051;
    let first = u32::from_le_bytes(*function.first_chunk()?);
    let is_address = first & 0x1f00_0000 == 0x1000_0000;
    let is_branch = first & 0x1c00_0000 == 0x1400_0000;
    let is_literal_load = first & 0x3b00_0000 == 0x1800_0000;
    if is_address || is_branch || is_literal_load {
        return None;
    }
    let to_handler = encode_jump(address + JUMP_BYTES, handler)?;
    let back = encode_jump(address + 3 * JUMP_BYTES, function.as_ptr() as usize + JUMP_BYTES)?;
    Some([ADR_X17_PLUS_8, to_handler, first, back].map(u32::to_le_bytes).concat())
}

/// Looks for `ldar` and `stlr`, and for the `dmb ishld` with which an `Arc` is freed.
pub(super) fn has_atomic_instruction(code: &[u8]) -> bool {
    let mut words = code.as_chunks().0.iter().map(|bytes| u32::from_le_bytes(*bytes));
    words.any(|word| word & 0x3fbf_fc00 == 0x089f_fc00 || word == 0xd503_39bf)
}
