//! The few functions of the module API that the fence needs. The crate `redis-module` would need
//! libclang to build.

use std::ffi::{CStr, CString, c_char, c_int, c_longlong, c_void};
use std::ptr::{NonNull, null_mut};

/// A `RedisModuleCtx`, a `RedisModuleString`, a call's reply or a filter's context.
pub(crate) type Opaque = *mut c_void;
pub(crate) const OK: c_int = 0;
pub(crate) const ERR: c_int = 1;

const FLAG_SCRIPT: c_int = 1;
const FLAG_TRANSACTION: c_int = 1 << 1;
const FLAG_PRIMARY: c_int = 1 << 2;
const FLAG_CLUSTER: c_int = 1 << 5;
const FLAG_APPEND_ONLY: c_int = 1 << 6;
const FLAG_LOADING: c_int = 1 << 13;
const FLAG_LINKED: c_int = 1 << 17;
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
/// The turn's writes go to the append-only file after this, and then its replies to the clients.
pub(crate) const BEFORE_SLEEP: u64 = 0;
/// When the server begins and ends to load a file, or a primary's data.
pub(crate) const LOADING: Event = Event { id: 3, version: 1 };
pub(crate) const LOADING_APPEND_ONLY: u64 = 1;
pub(crate) const LOADING_ENDED: u64 = 3;
/// When keys are flushed, also for a full sync whose load then fails to begin.
pub(crate) const FLUSH: Event = Event { id: 2, version: 1 };
/// When the server has written its files for the last time.
pub(crate) const SHUTDOWN: Event = Event { id: 5, version: 1 };
/// When a child process starts or ends.
pub(crate) const CHILD: Event = Event { id: 13, version: 1 };

pub(crate) type OnCommand = extern "C" fn(Opaque, *const Opaque, c_int) -> c_int;
pub(crate) type OnEvent = extern "C" fn(Opaque, Event, u64, Opaque);
pub(crate) type OnFilter = extern "C" fn(Opaque);
pub(crate) type OnInfo = extern "C" fn(Opaque, c_int);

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
    is_name_taken = c"RedisModule_IsModuleNameBusy": unsafe extern "C" fn(*const c_char) -> c_int;
    register_info = c"RedisModule_RegisterInfoFunc": unsafe extern "C" fn(Opaque, OnInfo) -> c_int;
    add_section = c"RedisModule_InfoAddSection": unsafe extern "C" fn(Opaque, *const c_char) -> c_int;
    add_field = c"RedisModule_InfoAddFieldCString": unsafe extern "C" fn(Opaque, *const c_char, *const c_char) -> c_int;
    info = c"RedisModule_GetServerInfo": unsafe extern "C" fn(Opaque, *const c_char) -> Opaque;
    info_field = c"RedisModule_ServerInfoGetFieldC": unsafe extern "C" fn(Opaque, *const c_char) -> *const c_char;
    free_info = c"RedisModule_FreeServerInfo": unsafe extern "C" fn(Opaque, Opaque);
    is_paused = c"RedisModule_AvoidReplicaTraffic": unsafe extern "C" fn() -> c_int;
    replicate = c"RedisModule_Replicate": unsafe extern "C" fn(Opaque, *const c_char, *const c_char, ...) -> c_int;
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
    string_text = c"RedisModule_StringPtrLen": unsafe extern "C" fn(Opaque, *mut usize) -> *const u8;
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
    pub(crate) info: OnInfo,
    pub(crate) events: [(Event, OnEvent); 6],
}

impl Server {
    /// Names the module. `None` if the server is too old, or has the module already.
    ///
    /// # Safety
    /// `context` is the argument of `RedisModule_OnLoad`.
    pub(crate) unsafe fn attach(context: Opaque, name: &CStr) -> Option<Self> {
        // SAFETY: the caller vouches for the context, and the server copies the name.
        unsafe {
            let functions = Functions::load(context)?;
            if (functions.is_name_taken)(name.as_ptr()) != 0 {
                return None;
            }
            (functions.set_attributes)(context, name.as_ptr(), 1, 1);
            (functions.set_options)(context, OPTION_ASYNC_LOAD);
            let context = (functions.detached_context)(context);
            Some(Self { functions, context })
        }
    }

    /// Registers the hooks, unless their command's name is taken. The load must not fail after
    /// this: Redis 7.0 would go on calling them in the unloaded library.
    ///
    /// # Safety
    /// `context` is the argument of `RedisModule_OnLoad`.
    pub(crate) unsafe fn register(&self, context: Opaque, hooks: &Hooks) -> bool {
        let (api, (name, on_command)) = (&self.functions, hooks.command);
        let flags = c"admin fast allow-stale allow-loading deny-script".as_ptr();
        // SAFETY: the caller vouches for the context, and the server copies the strings.
        unsafe {
            if (api.create_command)(context, name.as_ptr(), on_command, flags, 0, 0, 0) != OK {
                return false;
            }
            for (event, hook) in hooks.events {
                (api.subscribe)(context, event, hook);
            }
            (api.register_filter)(context, hooks.filter, FILTER_NOT_SELF);
            (api.register_info)(context, hooks.info);
        }
        true
    }

    fn flags(&self) -> c_int {
        // SAFETY: the context is valid.
        unsafe { (self.functions.flags)(self.context) }
    }

    pub(crate) fn is_primary(&self) -> bool {
        self.flags() & (FLAG_PRIMARY | FLAG_LOADING) == FLAG_PRIMARY
    }

    pub(crate) fn is_loading(&self) -> bool {
        self.flags() & FLAG_LOADING != 0
    }

    /// Whether an `EXEC` is running.
    pub(crate) fn is_in_transaction(&self) -> bool {
        self.flags() & FLAG_TRANSACTION != 0
    }

    pub(crate) fn is_in_script(&self) -> bool {
        self.flags() & FLAG_SCRIPT != 0
    }

    pub(crate) fn is_in_cluster(&self) -> bool {
        self.flags() & FLAG_CLUSTER != 0
    }

    /// Whether it gets a primary's writes.
    pub(crate) fn is_linked(&self) -> bool {
        self.flags() & FLAG_LINKED != 0
    }

    /// Whether it writes an append-only file.
    pub(crate) fn appends(&self) -> bool {
        self.flags() & (FLAG_APPEND_ONLY | FLAG_LOADING) == FLAG_APPEND_ONLY
    }

    /// Whether writes are paused. Adding to the append-only file would crash the server then.
    pub(crate) fn is_paused(&self) -> bool {
        // SAFETY: it takes no arguments.
        unsafe { (self.functions.is_paused)() != 0 }
    }

    /// A setting. `None` if `CONFIG` is renamed.
    pub(crate) fn setting(&self, name: &CStr) -> Option<String> {
        String::from_utf8(self.call(&[c"CONFIG", c"GET", name])?).ok()
    }

    /// One field of a section of `INFO`.
    pub(crate) fn field(&self, section: &CStr, name: &CStr) -> Option<String> {
        self.info(section, |field| field(name))
    }

    /// The replication id and offset.
    pub(crate) fn position(&self) -> Option<(String, u64)> {
        self.info(c"replication", |field| {
            let offset = field(c"master_repl_offset")?.parse().ok()?;
            Some((field(c"master_replid")?, offset))
        })
    }

    /// Reads a section of `INFO`. `read` gets a function that looks up a field.
    pub(crate) fn info<T>(
        &self,
        section: &CStr,
        read: impl FnOnce(&dyn Fn(&CStr) -> Option<String>) -> T,
    ) -> T {
        let api = &self.functions;
        // SAFETY: both take a null context. The fields are copied before their data is freed.
        unsafe {
            let info = (api.info)(null_mut(), section.as_ptr());
            let result = read(&|name| {
                let text = (api.info_field)(info, name.as_ptr());
                (!text.is_null()).then(|| CStr::from_ptr(text).to_string_lossy().into_owned())
            });
            (api.free_info)(null_mut(), info);
            result
        }
    }

    /// Has the replicas acknowledge their offsets, as `WAIT` does. No file gets the command.
    ///
    /// # Safety
    /// `context` is that of an event's hook. Freeing it passes the command on.
    pub(crate) unsafe fn request_acks(&self, context: Opaque) {
        let [command, format, first, second] =
            [c"REPLCONF", c"Acc", c"GETACK", c"*"].map(CStr::as_ptr);
        // SAFETY: the format names two strings, which the server copies.
        unsafe { (self.functions.replicate)(context, command, format, first, second) };
    }

    /// Adds `PING text` to the append-only file, and not to the replication stream.
    ///
    /// # Safety
    /// `context` is that of an event's hook. Freeing it passes the command on.
    pub(crate) unsafe fn append_ping(&self, context: Opaque, text: &CStr) {
        let (command, format) = (c"PING".as_ptr(), c"Rc".as_ptr());
        // SAFETY: the format names one string, which the server copies.
        unsafe { (self.functions.replicate)(context, command, format, text.as_ptr()) };
    }

    /// Adds the module's section to `INFO`.
    ///
    /// # Safety
    /// `context` is the argument of the hook for `INFO`.
    pub(crate) unsafe fn add_info(&self, context: Opaque, fields: &[(&CStr, Option<CString>)]) {
        // SAFETY: the server copies the strings.
        unsafe {
            if (self.functions.add_section)(context, c"".as_ptr()) != OK {
                return;
            }
            for (name, value) in fields {
                if let Some(value) = value {
                    (self.functions.add_field)(context, name.as_ptr(), value.as_ptr());
                }
            }
        }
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

    /// Answers a command with an integer, or with an error.
    ///
    /// # Safety
    /// The first three are the arguments of the command's hook.
    pub(crate) unsafe fn answer(
        &self,
        context: Opaque,
        words: *const Opaque,
        count: c_int,
        run: impl FnOnce(&[String]) -> Result<i64, &'static CStr>,
    ) -> c_int {
        let api = &self.functions;
        // SAFETY: `words` has `count` elements, whose texts are copied.
        unsafe {
            let argument = |at: c_int| {
                let mut length = 0;
                let text = (api.string_text)(*words.add(at as usize), &raw mut length);
                String::from_utf8_lossy(std::slice::from_raw_parts(text, length)).into_owned()
            };
            match run(&Vec::from_iter((1..count).map(argument))) {
                Ok(number) => (api.answer_integer)(context, number),
                Err(error) => (api.answer_error)(context, error.as_ptr()),
            }
        }
    }
}
