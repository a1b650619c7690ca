//! The few functions of the module API that the fence needs. The crate `redis-module` would need
//! libclang to build.

use std::ffi::{CStr, c_char, c_int, c_longlong, c_void};
use std::ptr::{NonNull, null_mut};

/// A `RedisModuleCtx`, a `RedisModuleString`, a call's reply or a filter's context.
pub(crate) type Opaque = *mut c_void;
pub(crate) const OK: c_int = 0;
pub(crate) const ERR: c_int = 1;

const FLAG_TRANSACTION: c_int = 1 << 1;
const FLAG_PRIMARY: c_int = 1 << 2;
const FLAG_LOADING: c_int = 1 << 13;
const FILTER_NOT_SELF: c_int = 1;
/// Without this, the server ignores `repl-diskless-load swapdb`.
const OPTION_ASYNC_LOAD: c_int = 1 << 2;
const REPLY_ERROR: c_int = 1;

#[repr(C)]
#[derive(Clone, Copy)]
pub(crate) struct Event {
    id: u64,
    version: u64,
}

/// Ten times a second by default, and never during a command.
pub(crate) const CRON: Event = Event { id: 8, version: 1 };
/// Before and after the event loop sleeps.
pub(crate) const EVENT_LOOP: Event = Event { id: 15, version: 1 };

pub(crate) type OnCommand = extern "C" fn(Opaque, *const Opaque, c_int) -> c_int;
pub(crate) type OnEvent = extern "C" fn(Opaque, Event, u64, Opaque);
pub(crate) type OnFilter = extern "C" fn(Opaque);

macro_rules! functions {
    ($($field:ident = $name:literal: $signature:ty;)*) => {
        pub(crate) struct Functions {
            $($field: $signature,)*
        }

        impl Functions {
            /// Resolves each API function by name. `None` if the server lacks one.
            ///
            /// # Safety
            /// `context` is the argument of `RedisModule_OnLoad`.
            pub(crate) unsafe fn load(context: Opaque) -> Option<Self> {
                type Lookup = unsafe extern "C" fn(*const c_char, *mut Opaque) -> c_int;
                // SAFETY: a context begins with the pointer to `RedisModule_GetApi`.
                let lookup = unsafe { *context.cast::<Lookup>() };
                let find = |name: &CStr| {
                    let mut function = null_mut();
                    // SAFETY: it reads the name, and writes one pointer.
                    unsafe { lookup(name.as_ptr(), &raw mut function) };
                    NonNull::new(function)
                };
                Some(Self {
                    // SAFETY: the signatures are those of `redismodule.h`.
                    $($field: unsafe {
                        std::mem::transmute::<NonNull<c_void>, $signature>(find($name)?)
                    },)*
                })
            }
        }
    };
}

functions! {
    set_attributes = c"RedisModule_SetModuleAttribs": unsafe extern "C" fn(Opaque, *const c_char, c_int, c_int);
    set_options = c"RedisModule_SetModuleOptions": unsafe extern "C" fn(Opaque, c_int);
    create_command = c"RedisModule_CreateCommand": unsafe extern "C" fn(Opaque, *const c_char, OnCommand, *const c_char, c_int, c_int, c_int) -> c_int;
    register_filter = c"RedisModule_RegisterCommandFilter": unsafe extern "C" fn(Opaque, OnFilter, c_int) -> Opaque;
    subscribe = c"RedisModule_SubscribeToServerEvent": unsafe extern "C" fn(Opaque, Event, OnEvent) -> c_int;
    detached_context = c"RedisModule_GetDetachedThreadSafeContext": unsafe extern "C" fn(Opaque) -> Opaque;
    flags = c"RedisModule_GetContextFlags": unsafe extern "C" fn(Opaque) -> c_int;
    call = c"RedisModule_Call": unsafe extern "C" fn(Opaque, *const c_char, *const c_char, ...) -> Opaque;
    reply_type = c"RedisModule_CallReplyType": unsafe extern "C" fn(Opaque) -> c_int;
    reply_element = c"RedisModule_CallReplyArrayElement": unsafe extern "C" fn(Opaque, usize) -> Opaque;
    reply_text = c"RedisModule_CallReplyStringPtr": unsafe extern "C" fn(Opaque, *mut usize) -> *const u8;
    free_reply = c"RedisModule_FreeCallReply": unsafe extern "C" fn(Opaque);
    to_integer = c"RedisModule_StringToLongLong": unsafe extern "C" fn(Opaque, *mut c_longlong) -> c_int;
    answer_integer = c"RedisModule_ReplyWithLongLong": unsafe extern "C" fn(Opaque, c_longlong) -> c_int;
    answer_error = c"RedisModule_ReplyWithError": unsafe extern "C" fn(Opaque, *const c_char) -> c_int;
    log = c"RedisModule_Log": unsafe extern "C" fn(Opaque, *const c_char, *const c_char, ...);
}

/// The server that has loaded the module. Only its main thread calls the module.
pub(crate) struct Server {
    functions: Functions,
    /// Valid as long as the module is loaded.
    context: Opaque,
}

// SAFETY: only the server's main thread uses it.
unsafe impl Send for Server {}
// SAFETY: as above.
unsafe impl Sync for Server {}

/// What the module wants to be called for.
pub(crate) struct Hooks {
    pub(crate) command: (&'static CStr, OnCommand),
    pub(crate) filter: OnFilter,
    pub(crate) events: [(Event, OnEvent); 2],
}

impl Server {
    /// Registers the module.
    ///
    /// # Safety
    /// `context` is the argument of `RedisModule_OnLoad`.
    pub(crate) unsafe fn register(context: Opaque, name: &CStr, hooks: &Hooks) -> Option<Self> {
        // SAFETY: the caller vouches for the context, and the server copies the strings.
        unsafe {
            let functions = Functions::load(context)?;
            (functions.set_attributes)(context, name.as_ptr(), 1, 1);
            (functions.set_options)(context, OPTION_ASYNC_LOAD);
            let ((command, on_command), flags) =
                (hooks.command, c"admin fast allow-stale deny-script");
            let subscribe = |&(event, hook)| (functions.subscribe)(context, event, hook) == OK;
            let is_registered = hooks.events.iter().all(subscribe)
                && (functions.create_command)(
                    context,
                    command.as_ptr(),
                    on_command,
                    flags.as_ptr(),
                    0,
                    0,
                    0,
                ) == OK
                && !(functions.register_filter)(context, hooks.filter, FILTER_NOT_SELF).is_null();
            let context = (functions.detached_context)(context);
            is_registered.then_some(Self { functions, context })
        }
    }

    fn flags(&self) -> c_int {
        // SAFETY: the context is valid.
        unsafe { (self.functions.flags)(self.context) }
    }

    pub(crate) fn is_primary(&self) -> bool {
        self.flags() & (FLAG_PRIMARY | FLAG_LOADING) == FLAG_PRIMARY
    }

    /// Whether an `EXEC` is running.
    pub(crate) fn is_in_transaction(&self) -> bool {
        self.flags() & FLAG_TRANSACTION != 0
    }

    /// Runs a command of up to six words. `None` if it fails. Otherwise returns the second element
    /// of an array reply, which is the value of a `CONFIG GET`, or nothing.
    pub(crate) fn call(&self, words: &[&CStr]) -> Option<Vec<u8>> {
        const FORMATS: [&CStr; 6] = [c"", c"c", c"cc", c"ccc", c"cccc", c"ccccc"];
        let word = |at: usize| words.get(at).copied().unwrap_or_default().as_ptr();
        let (api, format) = (&self.functions, FORMATS[words.len() - 1].as_ptr());
        // SAFETY: the format names no more strings than are passed. The reply's text is copied
        // before the reply is freed.
        unsafe {
            let reply = (api.call)(
                self.context,
                word(0),
                format,
                word(1),
                word(2),
                word(3),
                word(4),
                word(5),
            );
            let reply = NonNull::new(reply)?.as_ptr();
            let (element, mut length) = ((api.reply_element)(reply, 1), 0);
            let text =
                NonNull::new(element).map(|it| (api.reply_text)(it.as_ptr(), &raw mut length));
            let text = text
                .filter(|it| !it.is_null())
                .map(|it| std::slice::from_raw_parts(it, length).to_vec());
            let has_failed = (api.reply_type)(reply) == REPLY_ERROR;
            (api.free_reply)(reply);
            (!has_failed).then(|| text.unwrap_or_default())
        }
    }

    pub(crate) fn warn(&self, text: &CStr) {
        // SAFETY: the format takes one string.
        unsafe {
            (self.functions.log)(
                self.context,
                c"warning".as_ptr(),
                c"%s".as_ptr(),
                text.as_ptr(),
            )
        }
    }

    /// Answers a command whose only argument is an integer.
    ///
    /// # Safety
    /// The first three are the arguments of the command's hook.
    pub(crate) unsafe fn answer(
        &self,
        context: Opaque,
        words: *const Opaque,
        count: c_int,
        run: impl FnOnce(i64) -> i64,
    ) -> c_int {
        let (api, mut argument) = (&self.functions, 0);
        // SAFETY: `words` has `count` elements.
        unsafe {
            if count == 2 && (api.to_integer)(*words.add(1), &raw mut argument) == OK {
                (api.answer_integer)(context, run(argument))
            } else {
                (api.answer_error)(
                    context,
                    c"ERR the only argument must be an integer".as_ptr(),
                )
            }
        }
    }
}
