package dev.quorate;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;

/** A clock that runs while the machine sleeps. {@link System#nanoTime} does not on all systems. */
final class Clock {
  static final long MILLISECOND = 1_000_000;
  static final long SECOND = 1_000 * MILLISECOND;

  private static final String SYSTEM = System.getProperty("os.name");
  private static final boolean IS_WINDOWS = SYSTEM.startsWith("Windows");
  private static final int LINUX_CLOCK_BOOTTIME = 7;
  private static final int MACOS_CLOCK_MONOTONIC_RAW = 4;

  /** Linked on first use, after {@link #require} has had the chance to explain a failure. */
  private static final class Linked {
    static final MethodHandle READ = link();
  }

  private Clock() {}

  /** Throws {@link IllegalStateException} unless this JVM can read the clock. */
  static void require() {
    link();
    now();
  }

  /** Nanoseconds since the machine started. */
  static long now() {
    long[] time = new long[2];
    int status = 0;
    try {
      if (IS_WINDOWS) {
        Linked.READ.invokeExact(MemorySegment.ofArray(time));
      } else {
        status = (int) Linked.READ.invokeExact(MemorySegment.ofArray(time));
      }
    } catch (Error e) {
      throw e;
    } catch (Throwable e) {
      throw new IllegalStateException("cannot read the clock", e);
    }
    if (status != 0) {
      throw new IllegalStateException("cannot read the clock: clock_gettime failed");
    }
    return IS_WINDOWS ? time[0] * 100 : time[0] * SECOND + time[1];
  }

  @SuppressWarnings("restricted")
  private static MethodHandle link() {
    boolean isLinux = SYSTEM.equals("Linux");
    if (!(isLinux || IS_WINDOWS || SYSTEM.startsWith("Mac"))
        || ValueLayout.ADDRESS.byteSize() < 8) {
      throw new IllegalStateException(
          "no clock that runs during suspend is known for this JVM on %s: use a 64-bit JVM on"
                  .formatted(SYSTEM)
              + " Linux, macOS or Windows");
    }
    try {
      Linker linker = Linker.nativeLinker();
      Linker.Option onHeap = Linker.Option.critical(true);
      if (IS_WINDOWS) {
        var library = SymbolLookup.libraryLookup("KernelBase.dll", Arena.global());
        var type = FunctionDescriptor.ofVoid(ValueLayout.ADDRESS);
        return linker.downcallHandle(
            library.findOrThrow("QueryInterruptTimePrecise"), type, onHeap);
      }
      var type =
          FunctionDescriptor.of(ValueLayout.JAVA_INT, ValueLayout.JAVA_INT, ValueLayout.ADDRESS);
      var read =
          linker.downcallHandle(linker.defaultLookup().findOrThrow("clock_gettime"), type, onHeap);
      return MethodHandles.insertArguments(
          read, 0, isLinux ? LINUX_CLOCK_BOOTTIME : MACOS_CLOCK_MONOTONIC_RAW);
    } catch (IllegalCallerException e) {
      Module module = Clock.class.getModule();
      throw new IllegalStateException(
          "leases need a clock that runs during suspend, but native access is denied: start java"
              + " with --enable-native-access="
              + (module.isNamed() ? module.getName() : "ALL-UNNAMED"),
          e);
    }
  }
}
