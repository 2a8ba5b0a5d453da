//! The stubs and handlers on x86-64. The scratch register is `r11`, which holds no argument.

use std::arch::naked_asm;

use super::{ARE_ARMED, on_call, on_logging};
use crate::linux::native::cpu::JUMP_BYTES;
use crate::linux::native::executable::find_bytes;

const JMP: [u8; 1] = [0xe9];
const JMP_INDIRECT: [u8; 2] = [0xff, 0x25];
const LEA_R11: [u8; 3] = [0x4c, 0x8d, 0x1d];
const PUSH_R11: [u8; 2] = [0x41, 0x53];
const DISTANCE_BYTES: usize = 4;

/// Saves all registers that may hold an argument around [`on_call`].
#[unsafe(naked)]
pub(super) unsafe extern "C" fn report_call() {
    naked_asm!(
        ".cfi_startproc",
        "cmp byte ptr [rip + {are_armed}], 0",
        "je 2f",
        ".irp name, rax, rdi, rsi, rdx, rcx, r8, r9, r10, r11",
        r"    push \name",
        ".endr",
        "sub rsp, 128",
        ".cfi_adjust_cfa_offset 200",
        ".irp number, 0, 1, 2, 3, 4, 5, 6, 7",
        r"    movups [rsp + 16 * \number], xmm\number",
        ".endr",
        "mov rdx, [rsp + 200]",
        "mov rcx, r11",
        "call {on_call}",
        ".irp number, 0, 1, 2, 3, 4, 5, 6, 7",
        r"    movups xmm\number, [rsp + 16 * \number]",
        ".endr",
        "add rsp, 128",
        ".irp name, r11, r10, r9, r8, rcx, rdx, rsi, rdi, rax",
        r"    pop \name",
        ".endr",
        ".cfi_adjust_cfa_offset -200",
        "2: jmp r11",
        ".cfi_endproc",
        are_armed = sym ARE_ARMED,
        on_call = sym on_call,
    )
}

/// Passes the trampoline to [`on_logging`] as the sixth argument.
#[unsafe(naked)]
pub(super) unsafe extern "C" fn wrap_logging() {
    naked_asm!("mov r9, r11", "jmp {}", sym on_logging)
}

struct Stub {
    address: usize,
    bytes: Vec<u8>,
}

impl Stub {
    /// Adds an instruction that ends with its distance to `target`.
    fn push_relative(&mut self, opcode: &[u8], target: usize) -> Option<()> {
        self.bytes.extend_from_slice(opcode);
        let end = self.address + self.bytes.len() + DISTANCE_BYTES;
        let distance = i32::try_from(target as isize - end as isize).ok()?;
        self.bytes.extend_from_slice(&distance.to_le_bytes());
        Some(())
    }

    /// Adds an instruction that has the same effect as the first one of `code`, and returns the
    /// length of that one. It knows only those with which compilers begin a function.
    fn push_moved(&mut self, code: &[u8]) -> Option<usize> {
        let (opcode, is_call): (&[u8], bool) = match code {
            [0xe8, ..] => (&JMP, true),
            [0xff, 0x15, ..] => (&JMP_INDIRECT, true),
            // `mov` and `lea` with an address relative to the instruction
            [0x48 | 0x4c, 0x8b | 0x8d, operands, ..] if operands & 0xc7 == 5 => (&code[..3], false),
            _ => {
                let length = length_of_plain(code)?;
                self.bytes.extend_from_slice(code.get(..length)?);
                return Some(length);
            }
        };
        let length = opcode.len() + DISTANCE_BYTES;
        let end = code.as_ptr() as usize + length;
        if is_call {
            // Unwinding needs a return address in the function itself.
            self.push_relative(&LEA_R11, end)?;
            self.bytes.extend_from_slice(&PUSH_R11);
        }
        let distance = i32::from_le_bytes(*code[opcode.len()..].first_chunk()?);
        self.push_relative(opcode, end.checked_add_signed(distance as isize)?)?;
        Some(length)
    }
}

/// The stub at `address` for a function. `None` if its first instructions cannot move.
pub(super) fn assemble_stub(function: &[u8], address: usize, handler: usize) -> Option<Vec<u8>> {
    let mut stub = Stub { address, bytes: Vec::new() };
    stub.push_relative(&LEA_R11, address + LEA_R11.len() + DISTANCE_BYTES + JUMP_BYTES)?;
    stub.push_relative(&JMP, handler)?;
    let mut moved = 0;
    while moved < JUMP_BYTES {
        // No loop begins with a `push` of the prologue, so such a jump would be a misreading.
        let is_push = matches!(function[moved..], [0x50..=0x57, ..] | [0x41, 0x50..=0x57, ..]);
        if moved > 0 && !is_push && may_jump_to(function, moved) {
            return None;
        }
        moved += stub.push_moved(&function[moved..])?;
    }
    stub.push_relative(&JMP, function.as_ptr() as usize + moved)?;
    Some(stub.bytes)
}

/// The length of an instruction whose effect does not depend on its address.
fn length_of_plain(code: &[u8]) -> Option<usize> {
    let prefixes = match code {
        [0x66, 0x89, ..] | [0xf0, 0xff, ..] | [0x40..=0x4f, ..] => 1,
        _ => 0,
    };
    let rest = match &code[prefixes..] {
        // `push`
        [0x50..=0x57, ..] => 1,
        // `mov` of a constant to a register
        [0xb0..=0xb7, ..] => 2,
        [0xb8..=0xbf, ..] if prefixes == 0 => 5,
        // `xor`, `test`, `mov`, `lea` and `movzx`
        [0x31 | 0x85 | 0x88..=0x8b | 0x8d, operands @ ..] => 1 + length_of_operands(operands)?,
        [0x0f, 0xb6 | 0xb7, operands @ ..] => 2 + length_of_operands(operands)?,
        // `inc`, with which `Condvar` notifies
        [0xff, operands @ ..] if operands.first()? & 0x38 == 0 => 1 + length_of_operands(operands)?,
        // Arithmetic and `mov`, with a constant of one or four bytes
        [0x80 | 0x83 | 0xc6, operands @ ..] => 2 + length_of_operands(operands)?,
        [0x81 | 0xc7, operands @ ..] => 5 + length_of_operands(operands)?,
        _ => return None,
    };
    Some(prefixes + rest)
}

/// The length of a ModR/M byte with its SIB byte and displacement, unless it lacks a base register.
fn length_of_operands(bytes: &[u8]) -> Option<usize> {
    let (mode, register) = (bytes.first()? >> 6, bytes[0] & 7);
    let (base, length) =
        if mode != 3 && register == 4 { (bytes.get(1)? & 7, 2) } else { (register, 1) };
    match mode {
        0 if base == 5 => None,
        1 => Some(length + 1),
        2 => Some(length + 4),
        _ => Some(length),
    }
}

/// Whether any bytes look like a jump to this offset.
fn may_jump_to(function: &[u8], offset: usize) -> bool {
    let mut rest = function;
    while let [opcode, operand @ ..] = skip_addresses(rest) {
        rest = operand;
        let distance = match (opcode, operand) {
            (0x70..=0x7f | 0xeb, [short, ..]) => 1 + *short as i8 as isize,
            // A far jump with a condition has one more byte before this opcode.
            (0x80..=0x8f | 0xe9, &[a, b, c, 0xff, ..]) => {
                4 + i32::from_le_bytes([a, b, c, 0xff]) as isize
            }
            _ => continue,
        };
        let target = (function.len() - rest.len()) as isize + distance;
        if target == offset as isize {
            return true;
        }
    }
    false
}

/// The bytes of an address may look like a jump, and they change with each build.
fn skip_addresses(mut code: &[u8]) -> &[u8] {
    loop {
        code = match code {
            // A call, and `mov` or `lea` relative to the instruction. Their distances are short.
            [0xe8, _, _, _, 0..=0x0f | 0xf0..=0xff, rest @ ..]
            | [0xff, 0x15, _, _, _, 0..=0x0f, rest @ ..] => rest,
            [0x48 | 0x4c, 0x8b | 0x8d, operands, _, _, _, _, rest @ ..] if operands & 0xc7 == 5 => {
                rest
            }
            // The same relative to the stack
            [0x88..=0x8d, operands, 0x24, _, rest @ ..] if operands & 0xc7 == 0x44 => rest,
            _ => return code,
        };
    }
}

/// Looks for `cmpxchg`, `xadd`, `inc` and `dec` with the prefix `lock`.
pub(super) fn has_atomic_instruction(mut code: &[u8]) -> bool {
    while let Some(prefix) = find_bytes(code, &[0xf0]) {
        code = &code[prefix + 1..];
        match code {
            [0x0f, 0xb0 | 0xb1 | 0xc1, operands, ..]
            | [0x40..=0x4f, 0x0f, 0xb0 | 0xb1 | 0xc1, operands, ..]
                if *operands < 0xc0 =>
            {
                return true;
            }
            // A jump follows the change of a reference count. The bytes alone could be a distance.
            [0x48 | 0x49, 0xff, 0x00..=0x0f, 0x75 | 0x7e, ..] => return true,
            _ => {}
        }
    }
    false
}

#[test]
fn a_function_whose_loop_begins_within_the_jump_gets_no_stub() {
    // mov rax, [rdi]; again: mov rcx, rax; jne again; ret
    let mut code = [0x48, 0x8b, 0x07, 0x48, 0x89, 0xc1, 0x75, 0xfb, 0xc3];
    let near = code.as_ptr() as usize;
    assert_eq!(assemble_stub(&code, near, near), None);
    code[7] = 0;
    assert_eq!(assemble_stub(&code, near, near).unwrap()[12..18], code[..6]);
}

#[test]
fn the_distance_of_a_call_is_no_jump() {
    // sub rsp, 8; push rax; call somewhere
    let code = [0x48, 0x83, 0xec, 0x08, 0x50, 0xe8, 0x77, 0xfc, 0x01, 0x00];
    let near = code.as_ptr() as usize;
    assert!(assemble_stub(&code, near, near).is_some());
}

#[test]
fn a_push_of_the_prologue_is_no_target_of_a_jump() {
    // push rbp; mov rbp, rsp; push r14; lea rdi, [rbp - 6]
    let code = [0x55, 0x48, 0x89, 0xe5, 0x41, 0x56, 0x48, 0x8d, 0x7d, 0xfa];
    let near = code.as_ptr() as usize;
    assert!(may_jump_to(&code, 4));
    assert!(assemble_stub(&code, near, near).is_some());
}

#[test]
fn a_function_may_begin_with_an_atomic_increment() {
    // mov rsi, rdi; lock inc dword [rdi]; ret
    let code = [0x48, 0x89, 0xfe, 0xf0, 0xff, 0x07, 0xc3];
    let near = code.as_ptr() as usize;
    assert_eq!(assemble_stub(&code, near, near).unwrap()[12..18], code[..6]);
}
