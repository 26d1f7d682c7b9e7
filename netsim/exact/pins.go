package exact

import (
	_ "embed"
	"slices"
)

// added is a file that the overlay adds to package runtime. The patches call into it.
//
//go:embed runtime.go.txt
var added []byte

// addedFile is the path of added, relative to GOROOT/src.
const addedFile = "runtime/starling_exact.go"

// pins are the determinism patches, tested with the Go release madeFor. Without any one of them
// runs eventually diverge, so Overlay applies all or none.
//
// When looking for a new source of nondeterminism, look for anything that depends on real time or
// on which thread runs a goroutine. It matters if it changes the program's random values, the order
// of its goroutines, or its allocations.
var pins = []Patch{
	{
		Name: "rand", File: "runtime/rand.go",
		Why: "math/rand and map iteration draw from a generator of the thread, " +
			"and which thread runs a goroutine is chance",
		find: "func rand() uint64 {\n",
		with: "func rand() uint64 {\n\tif x, ok := exactRand(); ok {\n\t\treturn x\n\t}\n",
	},
	{
		Name: "seed", File: "runtime/rand.go",
		Why:  "the hash keys of maps, which decide their order too, come from a random start",
		find: "\tglobalRand.state.Init(*seed)\n",
		with: "\tclear(seed[:])\n\tseed[0] = 7\n\tglobalRand.state.Init(*seed)\n",
	},
	{
		Name: "select", File: "runtime/select.go",
		Why:  "select looks at its cases in an order drawn from a generator of the thread",
		find: "\t\tj := cheaprandn(uint32(norder + 1))\n",
		with: "\t\tj := exactCheapn(exactPinSelect, uint32(norder+1))\n",
	},
	{
		Name: "channel", File: "runtime/chan.go",
		Why:  "a number by which select can order channels",
		find: "\tbubble   *synctestBubble\n\n\t// lock protects all fields in hchan",
		with: "\tbubble   *synctestBubble\n\texactID  uintptr\n\n\t// lock protects all fields in hchan",
	},
	{
		Name: "channel-number", File: "runtime/chan.go",
		Why:  "where a channel gets it",
		find: "\tc.elemtype = elem\n",
		with: "\tc.elemtype = elem\n\tc.exactID = exactChanID()\n",
	},
	{
		Name: "select-lock", File: "runtime/select.go",
		Why: "select locks channels, and arms the timers among them, in order of address; " +
			"armed timers draw",
		find: "func (c *hchan) sortkey() uintptr {\n",
		with: "func (c *hchan) sortkey() uintptr {\n\tif exactHas(exactPinSelect) {\n\t\treturn c.exactID\n\t}\n",
	},
	{
		Name: "timer", File: "runtime/time.go",
		Why:  "timers of one instant fire in an order drawn from a generator of the thread",
		find: "\t\t\tt.rand = cheaprand()\n",
		with: "\t\t\tt.rand = exactCheap(exactPinTimer)\n",
	},
	{
		Name: "retake", File: "runtime/proc.go",
		Why: "after 10 ms of real time a goroutine is preempted, and after 20 µs in a " +
			"system call its processor goes to another",
		find: "func retake(now int64) uint32 {\n",
		with: "func retake(now int64) uint32 {\n\tif exactHold(now) {\n\t\treturn 0\n\t}\n",
	},
	{
		Name: "tick", File: "runtime/proc.go",
		Why: "every 61st pick looks at the global run queue first, and background work " +
			"of the runtime counts as picks",
		find: "\tif !inheritTime {\n\t\tmp.p.ptr().schedtick++\n",
		with: "\tif !inheritTime && (gp.bubble != nil || !exactOn || !exactHas(exactPinTick)) {\n\t\tmp.p.ptr().schedtick++\n",
	},
	{
		Name: "mutex", File: "runtime/sema.go",
		Why: "a sync.Mutex that somebody awaits for 1 ms of real time changes to " +
			"handing itself over in order",
		find: "func internal_sync_nanotime() int64 {\n\treturn nanotime()\n",
		with: "func internal_sync_nanotime() int64 {\n\treturn exactNanotime()\n",
	},
	{
		Name: "apart-ready", File: "runtime/proc.go",
		Why: "a goroutine outside the bubble (scavenger, finalizers, a library's real " +
			"timer) takes the next slot when it wakes and sends ours to the back of the queue",
		find: "func runqput(pp *p, gp *g, next bool) {\n",
		with: "func runqput(pp *p, gp *g, next bool) {\n\tif exactPut(gp) {\n\t\treturn\n\t}\n",
	},
	{
		Name: "apart-global", File: "runtime/proc.go",
		Why:  "the same, in the global queue",
		find: "func globrunqput(gp *g) {\n\tassertLockHeld(&sched.lock)\n\n",
		with: "func globrunqput(gp *g) {\n\tassertLockHeld(&sched.lock)\n\n" +
			"\tif exactIsApart(gp) {\n\t\texactApart.pushBack(gp)\n\t\treturn\n\t}\n",
	},
	{
		Name: "apart-batch", File: "runtime/proc.go",
		Why:  "the same, for several at once",
		find: "func globrunqputbatch(batch *gQueue) {\n\tassertLockHeld(&sched.lock)\n\n",
		with: "func globrunqputbatch(batch *gQueue) {\n\tassertLockHeld(&sched.lock)\n\n\texactSort(batch)\n",
	},
	{
		Name: "apart-inject", File: "runtime/proc.go",
		Why:  "the same, for goroutines that a thread without a processor readies",
		find: "\tif pp == nil {\n\t\tn := q.size\n",
		with: "\tif pp == nil || exactOn {\n\t\tn := q.size\n",
	},
	{
		Name: "apart-take", File: "runtime/proc.go",
		Why:  "goroutines kept apart must still run, between two of the bubble",
		find: "\t// Check the global runnable queue once in a while to ensure fairness.\n",
		with: "\tif gp := exactTake(); gp != nil {\n\t\treturn gp, false, false\n\t}\n\n" +
			"\t// Check the global runnable queue once in a while to ensure fairness.\n",
	},
	{
		Name: "apart-idle", File: "runtime/proc.go",
		Why:  "a processor must not go idle while a goroutine kept apart is runnable",
		find: "\tif !sched.runq.empty() {\n\t\tgp, q := globrunqgetbatch(int32(len(pp.runq)) / 2)\n\t\tunlock(&sched.lock)\n",
		with: "\tif gp := exactApart.pop(); gp != nil {\n\t\tunlock(&sched.lock)\n\t\treturn gp, false, false\n\t}\n" +
			"\tif !sched.runq.empty() {\n\t\tgp, q := globrunqgetbatch(int32(len(pp.runq)) / 2)\n\t\tunlock(&sched.lock)\n",
	},
	{
		Name: "apart-handoff", File: "runtime/proc.go",
		Why:  "the same, when a blocking call gives the processor away",
		find: "\tif !runqempty(pp) || !sched.runq.empty() {\n",
		with: "\tif !runqempty(pp) || !sched.runq.empty() || exactApart.size != 0 {\n",
	},
	{
		Name: "apart-handoff-late", File: "runtime/proc.go",
		Why:  "the same, for one that came meanwhile",
		find: "\tif !sched.runq.empty() {\n\t\tunlock(&sched.lock)\n\t\tstartm(pp, false, false)\n",
		with: "\tif !sched.runq.empty() || exactApart.size != 0 {\n\t\tunlock(&sched.lock)\n\t\tstartm(pp, false, false)\n",
	},
	{
		Name: "thread-stock", File: "runtime/proc.go",
		Why: "thread descriptors lie on the heap, and when a thread starts is a race: " +
			"it moves the addresses of later objects, and maps by pointer with them",
		find: "\tif haveSysmon {\n\t\tsystemstack(func() {\n\t\t\tnewm(sysmon, nil, -1)\n",
		with: "\tsystemstack(exactStockUp)\n\tif haveSysmon {\n\t\tsystemstack(func() {\n\t\t\tnewm(sysmon, nil, -1)\n",
	},
	{
		Name: "thread-take", File: "runtime/proc.go",
		Why:  "the same, where a thread starts",
		find: "func allocm(pp *p, fn func(), id int64) *m {\n",
		with: "func allocm(pp *p, fn func(), id int64) *m {\n\tif mp := exactThread(fn); mp != nil {\n\t\treturn mp\n\t}\n",
	},
	{
		Name: "assert-cache", File: "runtime/iface.go",
		Why:  "one type assertion of a thousand, drawn by the thread, puts its type into a cache on the heap",
		find: "\tif cheaprand()&1023 != 0 {\n\t\t// Only bother updating the cache ~1 in 1000 times.\n\t\treturn tab\n",
		with: "\tif exactHidden()&1023 != 0 {\n\t\t// Only bother updating the cache ~1 in 1000 times.\n\t\treturn tab\n",
	},
	{
		Name: "assert-cache-size", File: "runtime/iface.go",
		Why:  "the same, the larger the cache the rarer",
		find: "\tif cheaprand()&uint32(oldC.Mask) != 0 {\n\t\t// As cache gets larger, choose to update it less often\n\t\t// so we can amortize the cost of building a new cache.\n",
		with: "\tif exactHidden()&uint32(oldC.Mask) != 0 {\n\t\t// As cache gets larger, choose to update it less often\n\t\t// so we can amortize the cost of building a new cache.\n",
	},
	{
		Name: "switch-cache", File: "runtime/iface.go",
		Why:  "the same for type switches",
		find: "\tif cheaprand()&1023 != 0 {\n\t\t// Only bother updating the cache ~1 in 1000 times.\n\t\t// This ensures",
		with: "\tif exactHidden()&1023 != 0 {\n\t\t// Only bother updating the cache ~1 in 1000 times.\n\t\t// This ensures",
	},
	{
		Name: "switch-cache-size", File: "runtime/iface.go",
		Why:  "the same, the larger the cache the rarer",
		find: "\tif cheaprand()&uint32(oldC.Mask) != 0 {\n\t\t// As cache gets larger, choose to update it less often\n\t\t// so we can amortize the cost of building a new cache\n\t\t// (that",
		with: "\tif exactHidden()&uint32(oldC.Mask) != 0 {\n\t\t// As cache gets larger, choose to update it less often\n\t\t// so we can amortize the cost of building a new cache\n\t\t// (that",
	},
	{
		Name: "bubble", File: "runtime/synctest.go",
		Why:  "the generator starts from the seed when the bubble does",
		find: "\tbubble.now = synctestBaseTime\n",
		with: "\tbubble.now = synctestBaseTime\n\texactEnter(bubble.now)\n",
	},
	{
		Name: "clock", File: "runtime/synctest.go",
		Why:  "when virtual time stands still for long, a watchdog needs the processor",
		find: "\t\tbubble.now = next\n",
		with: "\t\tbubble.now = next\n\t\texactNow.Store(next)\n",
	},
	{
		Name: "entropy", File: "crypto/internal/sysrand/rand.go",
		Why: "keys made before the bubble, in a package's init, come from the kernel; " +
			"cryptotest.SetGlobalRandom is too late for them",
		find: "func Read(b []byte) {\n",
		with: "func Read(b []byte) {\n\tif exactRead(b) {\n\t\treturn\n\t}\n",
	},
	{
		Name: "entropy-source", File: "crypto/internal/sysrand/rand.go",
		Why:  "where the edit above draws from",
		find: "var testingOnlyFailRead bool\n",
		with: `var testingOnlyFailRead bool

//go:linkname exactRand runtime.rand
func exactRand() uint64

//go:linkname exactEntropy runtime.exactEntropy
func exactEntropy() bool

func exactRead(b []byte) bool {
	if !exactEntropy() {
		return false
	}
	for i := range b {
		b[i] = byte(exactRand() >> 56)
	}
	return true
}
`,
	},
}

//go:embed context.go.txt
var contextCode string

// contextPatches make the order in which the children of a context are cancelled depend only on the
// seed.
var contextPatches = []Patch{
	{
		Name: "children", File: "context/context.go",
		Why:  "they are kept in a map by address, and whoever looks at a run moves addresses",
		find: "\tchildren map[canceler]struct{}",
		with: "\texactAt int\n\tchildren exactChildren",
	},
	{
		Name: "children-add", File: "context/context.go",
		Why:  "where one comes",
		find: "\t\t\tif p.children == nil {\n\t\t\t\tp.children = make(map[canceler]struct{})\n\t\t\t}\n\t\t\tp.children[child] = struct{}{}\n",
		with: "\t\t\tp.children.add(child)\n",
	},
	{
		Name: "children-remove", File: "context/context.go",
		Why:  "where it goes",
		find: "delete(p.children, child)",
		with: "p.children.remove(child)",
	},
	{
		Name: "children-end", File: "context/context.go",
		Why:  "where all end",
		find: "for child := range c.children {",
		with: "for _, child := range c.children.shuffled() {",
	},
	{
		Name: "children-place", File: "context/context.go",
		Why:  "each knows its place",
		find: "type canceler interface {\n",
		with: "type canceler interface {\n\texactPlace() *int\n",
	},
	{
		Name: "children-list", File: "context/context.go",
		Why:  "what the edits above need",
		find: "\t\"time\"\n)\n",
		with: "\t\"time\"\n\t_ \"unsafe\"\n)\n\n" + contextCode,
	},
}

//go:embed files.go.txt
var filesCode string

// filePatches let a simulation intercept file system calls. All such calls from the standard
// library and golang.org/x/sys pass through the two patched functions. The patches have no effect
// until HookFiles is called.
var filePatches = []Patch{
	{
		Name: "files-short", File: "syscall/syscall_linux.go",
		Why:  "files are the host's own: they never fill, lie or forget",
		find: "func Syscall(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err Errno) {\n",
		with: "func Syscall(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err Errno) {\n" +
			"\tif exactSees(trap) {\n\t\treturn exactCall(trap, a1, a2, a3, 0, 0, 0)\n\t}\n",
	},
	{
		Name: "files-long", File: "syscall/syscall_linux.go",
		Why:  "the same, for calls of more arguments",
		find: "func Syscall6(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {\n",
		with: "func Syscall6(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {\n" +
			"\tif exactSees(trap) {\n\t\treturn exactCall(trap, a1, a2, a3, a4, a5, a6)\n\t}\n",
	},
	{
		Name: "files-hook", File: "syscall/syscall_linux.go",
		Why:  "what the edits above call",
		find: "func rawSyscallNoError(trap, a1, a2, a3 uintptr) (r1, r2 uintptr)\n",
		with: filesCode + "func rawSyscallNoError(trap, a1, a2, a3 uintptr) (r1, r2 uintptr)\n",
	},
}

// patches lists all patches.
var patches = slices.Concat(pins, contextPatches, clockPatches, filePatches, shortcuts)

//go:embed clock.go.txt
var clockCode string

// clockPatches give each simulated machine its own clock. They have no effect until UseClocks is
// called.
var clockPatches = []Patch{
	{
		Name: "machine", File: "runtime/runtime2.go",
		Why:  "whose goroutine it is, to know whose clock it reads",
		find: "\tcoroarg *coro // argument during coroutine transfers\n",
		with: "\texactMachine uint32\n\n\tcoroarg *coro // argument during coroutine transfers\n",
	},
	{
		Name: "machine-go", File: "runtime/proc.go",
		Why:  "goroutines belong to the machine of the one that starts them",
		find: "\tnewg.runningCleanups.Store(false)\n",
		with: "\tnewg.runningCleanups.Store(false)\n\tnewg.exactMachine = callergp.exactMachine\n",
	},
	{
		Name: "machine-timer", File: "runtime/time.go",
		Why:  "a timer starts goroutines too, and it sends the time of the machine that made it",
		find: "\tisFake bool         // timer is using fake time; immutable; can be read without lock\n",
		with: "\tisFake bool         // timer is using fake time; immutable; can be read without lock\n\n\texactMachine uint32\n",
	},
	{
		Name: "machine-timer-made", File: "runtime/time.go",
		Why:  "where a timer learns whose it is",
		find: "\t\tt.isFake = true\n\t}\n\tt.modify(when, period, f, arg, 0)\n",
		with: "\t\tt.isFake = true\n\t}\n\tt.exactMachine = getg().exactMachine\n\tt.modify(when, period, f, arg, 0)\n",
	},
	{
		Name: "machine-timer-runs", File: "runtime/time.go",
		Why:  "where what a timer does becomes its machine's",
		find: "\t\tgp.bubble = bubble\n\t\tbubble.changegstatus(gp, _Gdead, _Grunning)\n",
		with: "\t\tgp.bubble = bubble\n\t\tgp.exactMachine = t.exactMachine\n\t\tbubble.changegstatus(gp, _Gdead, _Grunning)\n",
	},
	{
		Name: "machine-timer-ran", File: "runtime/time.go",
		Why:  "and where that ends",
		find: "\t\tgp.bubble = nil\n\t}\n\n\tif ts != nil {\n\t\tts.lock()\n",
		with: "\t\tgp.bubble = nil\n\t\tgp.exactMachine = 0\n\t}\n\n\tif ts != nil {\n\t\tts.lock()\n",
	},
	{
		Name: "machine-now", File: "runtime/time.go",
		Why:  "a bubble has one clock",
		find: "\t\tsec = bubble.now / (1000 * 1000 * 1000)\n",
		with: "\t\tif exactClocksOn != 0 {\n\t\t\treturn exactClock(bubble.now)\n\t\t}\n\t\tsec = bubble.now / (1000 * 1000 * 1000)\n",
	},
	{
		Name: "machine-clocks", File: "runtime/time.go",
		Why:  "where the clocks are",
		find: "// A timer is a potentially repeating trigger for calling t.f(t.arg, t.seq).\n",
		with: clockCode + "// A timer is a potentially repeating trigger for calling t.f(t.arg, t.seq).\n",
	},
	{
		Name: "monotonic", File: "time/time.go",
		Why:  "monotonic readings count from the program's start, in real time",
		find: "\tmono -= startNano\n\tsec += unixToInternal - minWall\n",
		with: "\tif !runtimeIsBubbled() {\n\t\tmono -= startNano\n\t}\n\tsec += unixToInternal - minWall\n",
	},
}
