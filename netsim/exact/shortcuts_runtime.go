package exact

// runtimeShortcuts are as shortcuts, for Go's runtime.
var runtimeShortcuts = []Patch{
	{
		Name: "huge-pages", File: "runtime/mem_linux.go",
		Why:  "each node touches a little of a large heap in turn, which small pages make slow",
		find: "\tif debug.disablethp != 0 {\n\t\tsysNoHugePageOS(v, n)\n\t}\n",
		with: "\tif debug.disablethp != 0 {\n\t\tsysNoHugePageOS(v, n)\n\t} else {\n\t\tsysHugePageOS(v, n)\n\t}\n",
	},
	{
		Name: "huge-spans", File: "runtime/malloc.go",
		Why:  "the same for what the runtime knows of the heap, which each allocation reads",
		find: "\t\t// Add the new chunk to the persistentChunks list.\n",
		with: "\t\tsysHugePage(unsafe.Pointer(persistent.base), persistentChunkSize)\n",
	},
	{
		Name: "huge-spans-size", File: "runtime/malloc.go",
		Why:  "what the edit above needs",
		find: "const persistentChunkSize = 256 << 10\n",
		with: "const persistentChunkSize = 8 << 20\n",
	},
	{
		Name: "prefetch-object", File: "runtime/malloc.go",
		Why:  "with collections so rare, every new object lies in memory that no cache has",
		find: "\t\t\treturn gclinkptr(uintptr(result)*s.elemsize + s.base())\n",
		with: "\t\t\tx := uintptr(result)*s.elemsize + s.startAddr\n\t\t\tsys.Prefetch(x + s.elemsize + 64)\n\t\t\treturn gclinkptr(x)\n",
	},
	{
		Name: "prefetch-goroutine", File: "runtime/proc.go",
		Why:  "so does the stack of a goroutine that wakes, after all other nodes have had their turn",
		find: "func ready(gp *g, traceskip int, next bool) {\n",
		with: "func ready(gp *g, traceskip int, next bool) {\n\texactPrefetch(gp)\n",
	},
	{
		Name: "prefetch-select", File: "runtime/select.go",
		Why:  "and so do the channels that it has waited for, which it would fetch one after the other",
		find: "\tgp.activeStackChans = false\n",
		with: "\tgp.activeStackChans = false\n\texactPrefetchCases(scases)\n",
	},
	{
		Name: "keep-pages", File: "runtime/mgcscavenge.go",
		Why:  "memory that goes back to the kernel after a collection is needed again at once",
		find: "func gcPaceScavenger(memoryLimit int64, heapGoal, lastHeapGoal uint64) {\n",
		with: "func gcPaceScavenger(memoryLimit int64, heapGoal, lastHeapGoal uint64) {\n\tlastHeapGoal = 0\n",
	},
	{
		Name: "timer-later", File: "runtime/time.go",
		Why:  "a timer that is set anew has all timers of all nodes looked at; one that is put off can wait for its old turn",
		find: "\t\tif min := t.ts.minWhenModified.Load(); min == 0 || when < min {\n",
		with: "\t\tif min := t.ts.minWhenModified.Load(); (min == 0 || when < min) && !(t.isFake && when >= t.exactTurn) {\n",
	},
	{
		Name: "timer-turn", File: "runtime/time.go",
		Why:  "the time by which a timer stands in the heap",
		find: "\tperiod int64\n",
		with: "\tperiod int64\n\texactTurn int64\n",
	},
	{
		Name: "timer-turn-add", File: "runtime/time.go",
		Why:  "where it gets it",
		find: "\tts.heap = append(ts.heap, timerWhen{t, t.when})\n",
		with: "\tts.heap, t.exactTurn = append(ts.heap, timerWhen{t, t.when}), t.when\n",
	},
	{
		Name: "timer-turn-top", File: "runtime/time.go",
		Why:  "the same, when its turn has come",
		find: "\t\tts.heap[0].when = t.when\n",
		with: "\t\tts.heap[0].when, t.exactTurn = t.when, t.when\n",
	},
	{
		Name: "timer-turn-all", File: "runtime/time.go",
		Why:  "the same, when all are looked at",
		find: "\t\t\ttw.when = t.when\n",
		with: "\t\t\ttw.when, t.exactTurn = t.when, t.when\n",
	},
	{
		Name: "stack-known", File: "runtime/stack.go",
		Why:  "a goroutine that answers a call copies its stack four times, as every one before it did",
		find: "\tif stackguard0 == stackForceMove {\n",
		with: "\texactStackGrows(gp, newsize)\n\tif stackguard0 == stackForceMove {\n",
	},
	{
		Name: "stack-kind", File: "runtime/runtime2.go",
		Why:  "where a goroutine has what the edit above knows of its like",
		find: "\tstartpc         uintptr         // pc of goroutine function\n",
		with: "\tstartpc         uintptr\n\texactStack uintptr\n",
	},
	{
		Name: "stack-kind-new", File: "runtime/proc.go",
		Why:  "a new one begins with the stack that its like have needed",
		find: "\tif newg.stack.hi == 0 {\n\t\tthrow(\"newproc1: newg missing stack\")\n",
		with: "\texactFitStack(newg, callergp, fn)\n\tif newg.stack.hi == 0 {\n\t\tthrow(\"newproc1: newg missing stack\")\n",
	},
	{
		Name: "stack-kind-caller", File: "runtime/proc.go",
		Why:  "groups of goroutines begin all at one place: who has asked tells them apart",
		find: "func newproc(fn *funcval) {\n",
		with: "func newproc(fn *funcval) {\n\texactNoteCallers()\n",
	},
	{
		Name: "stack-stock", File: "runtime/malloc.go",
		Why:  "with two such stacks in stock, most come from memory that no cache has",
		find: "\t_StackCacheSize = 32 * 1024\n",
		with: "\t_StackCacheSize = 256 * 1024\n",
	},
	{
		Name: "real-timers-rarely", File: "runtime/proc.go",
		Why:  "the real clock is read for each goroutine that gets its turn",
		find: "\tnow, pollUntil, _ := pp.timers.check(0, nil)\n",
		with: "\tvar now, pollUntil int64\n\tif exactTimersDue(pp) {\n\t\tnow, pollUntil, _ = pp.timers.check(0, nil)\n\t}\n",
	},
	{
		Name: "no-latencies", File: "runtime/proc.go",
		Why:  "and again for statistics of the scheduler",
		find: "\tif !gp.tracking {\n",
		with: "\tif !gp.tracking || gp.bubble != nil {\n",
	},
	{
		Name: "lock-alone", File: "runtime/lock_spinbit.go",
		Why:  "channels and timers of a bubble on one processor are locked millions of times against nobody",
		find: "\tk8 := key8(&l.key)\n",
		with: "\tif l.key == exactAlone {\n\t\treturn\n\t}\n\tk8 := key8(&l.key)\n",
	},
	{
		Name: "unlock-alone", File: "runtime/lock_spinbit.go",
		Why:  "the same, where they are unlocked",
		find: "\tif !mutexSampleContention() {\n",
		with: "\tif l.key == exactAlone {\n\t\tprev8 = mutexLocked\n\t} else if !mutexSampleContention() {\n",
	},
	{
		Name: "channel-alone", File: "runtime/chan.go",
		Why:  "which channels these are",
		find: "\tlockInit(&c.lock, lockRankHchan)\n",
		with: "\tlockInit(&c.lock, lockRankHchan)\n\texactLockAlone(&c.lock)\n",
	},
	{
		Name: "timer-alone", File: "runtime/time.go",
		Why:  "which timers",
		find: "\tlockInit(&t.mu, lockRankTimer)\n",
		with: "\tlockInit(&t.mu, lockRankTimer)\n\texactLockAlone(&t.mu)\n",
	},
	{
		Name: "bubble-alone", File: "runtime/synctest.go",
		Why:  "the same for the bubble's own locks",
		find: "\tlockInit(&bubble.timers.mu, lockRankTimers)\n",
		with: "\tlockInit(&bubble.timers.mu, lockRankTimers)\n\tif gomaxprocs == 1 {\n\t\tbubble.mu.key, bubble.timers.mu.key = exactAlone, exactAlone\n\t}\n",
	},
}
