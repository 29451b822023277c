//! Runs all simulated threads on the kernel thread of the first one. Every other thread lends it its stack and its thread-local
//! storage, sleeps, and takes both back to exit.

use std::mem::offset_of;
use std::sync::atomic::{AtomicU32, AtomicUsize};

const LENT: u32 = 1;
const RETURNED: u32 = 2;

/// The bit of `AT_HWCAP2` that allows `wrfsbase`, which selects the thread-local storage.
const HWCAP2_FSGSBASE: u64 = 2;

pub fn is_supported() -> bool {
    // SAFETY: it only reads the auxiliary vector.
    unsafe { libc::getauxval(libc::AT_HWCAP2) & HWCAP2_FSGSBASE != 0 }
}

#[derive(Default)]
pub struct Fiber {
    /// A futex: 0, then [`LENT`], then [`RETURNED`].
    state: AtomicU32,
    stack_pointer: AtomicUsize,
}

impl Fiber {
    pub fn enter(&self) {
        // SAFETY: the set is a valid local. With all signals blocked, no handler uses the stack while it is lent.
        unsafe {
            let mut signals = std::mem::zeroed();
            libc::sigfillset(&raw mut signals);
            libc::pthread_sigmask(libc::SIG_BLOCK, &raw const signals, std::ptr::null_mut());
            switch(self, LENT, self, RETURNED);
        }
    }

    pub fn pass_to(&self, next: &Fiber) {
        // SAFETY: the scheduler passes turns only from the running thread to a suspended one.
        unsafe { switch(self, LENT, next, LENT) }
    }

    pub fn leave_to(&self, next: &Fiber) {
        // SAFETY: as above, and the scheduler has forgotten this thread.
        unsafe { switch(self, RETURNED, next, LENT) }
    }
}

/// Saves the caller in `from` and sets its state to `announced`. Then resumes `to`, as soon as its state is `awaited`.
/// In between it uses no stack, because another kernel thread may have resumed `from`.
#[unsafe(naked)]
unsafe extern "C" fn switch(from: &Fiber, announced: u32, to: &Fiber, awaited: u32) {
    std::arch::naked_asm!(
        // Save the callee-saved registers and the thread pointer.
        "push rbp; push rbx; push r12; push r13; push r14; push r15; push qword ptr fs:[0]",
        "mov [rdi + {stack_pointer}], rsp",
        "mov rbx, rdx",
        "mov ebp, ecx",
        // Announce the state if it is new.
        "add rdi, {state}",
        "cmp [rdi], esi",
        "je 2f",
        "mov [rdi], esi",
        "mov eax, {futex}; mov esi, {wake}; mov edx, {all}; syscall",
        // Wait for the state of `to`.
        "2:",
        "lea rdi, [rbx + {state}]",
        "mov edx, [rdi]",
        "cmp edx, ebp",
        "je 3f",
        "mov eax, {futex}; mov esi, {wait}; xor r10d, r10d; syscall",
        "jmp 2b",
        // Resume it.
        "3:",
        "mov rsp, [rbx + {stack_pointer}]",
        "pop rax; wrfsbase rax",
        "pop r15; pop r14; pop r13; pop r12; pop rbx; pop rbp",
        "ret",
        state = const offset_of!(Fiber, state),
        stack_pointer = const offset_of!(Fiber, stack_pointer),
        futex = const libc::SYS_futex,
        wake = const libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG,
        wait = const libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG,
        all = const i32::MAX,
    )
}
