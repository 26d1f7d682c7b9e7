// Package exact makes a Go program deterministic: the same binary with the same seed produces the
// same run, event for event.
//
// A testing/synctest bubble already provides virtual time. The remaining nondeterminism is in the
// runtime: the order of select cases, map iteration, preemption, and the interleaving with
// background goroutines. Overlay applies small edits, each a [Patch], to copies of the installed Go
// sources. Build compiles a program with them through "go build -overlay", without modifying the
// toolchain. Env returns the environment that the program needs.
//
//	built, err := exact.Build(ctx, exact.Source{Package: "./cmd/netsim"}, out)
//	cmd := exec.CommandContext(ctx, built.Path, args...)
//	cmd.Env = exact.Env(seed)
//
// The program itself then enters the bubble:
//
//	exact.InBubble(exact.Bubble{Seed: seed}, func(ctx context.Context) int { … })
//
// In that program, Pinned reports whether the determinism patches (the "pins") are active, and
// Quiet collects garbage at a safe point. Writer records and hashes events, and Compare finds the
// first difference between two traces. The program can also give each simulated machine its own
// clock (UseClocks, As, SetClock) and intercept file system calls (HookFiles, used by package
// disk). A few further patches, listed in shortcuts.go, only save time or memory.
//
// If any patch does not apply to the installed Go version, the program is built without all of
// them. It then runs in virtual time but is not deterministic, and both Built and Loose report
// that.
//
// The program must follow three rules:
//
//   - Do not start processes or wait for real sockets or pipes during the simulation. A blocking
//     system call holds the only processor.
//   - Keep files under a relative path in an empty directory that is created before the bubble. The
//     length of a path affects memory addresses.
//   - Do not depend on the process ID, host name, file times or runtime statistics.
package exact
