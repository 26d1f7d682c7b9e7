package exact

import _ "embed"

//go:embed signatures.go.txt
var signatureCacheCode string

// shortcuts are optimizations for a process that runs many nodes. They change no result: the same
// bytes are produced, the same signatures verify, and timers fire at the same times.
//
// Every patch can break with a new Go release. So this list has only those that remove a cost which
// grows faster than the number of nodes, or which dominates memory use.
var shortcuts = []Patch{
	{
		Name: "huge-pages", File: "runtime/mem_linux.go",
		Why:  "page faults and TLB misses grow with the heap, and are expensive in a virtual machine",
		find: "\t// Disable huge pages if the GODEBUG for it is set.\n",
		with: "\tsysHugePageOS(v, n)\n",
	},
	{
		Name: "signature-known", File: "crypto/ed25519/ed25519.go",
		Why:  "every node verifies the same signatures, which another node has just made",
		find: "\treturn VerifyWithOptions(publicKey, message, sig, &Options{Hash: crypto.Hash(0)}) == nil\n}\n",
		with: "\treturn exactKnown(exactDigest(publicKey, message, sig), func() bool { return VerifyWithOptions(publicKey, message, sig, &Options{}) == nil })\n}\n\n" + signatureCacheCode,
	},
	{
		Name: "signature-made", File: "crypto/ed25519/ed25519.go",
		Why:  "the same, where it is made",
		find: "\tcopy(signature, sig)\n",
		with: "\tcopy(signature, sig)\n\tpublic := PublicKey(privateKey[SeedSize:])\n" +
			"\texactSigned(privateKey, public, message, sig, func() bool { return VerifyWithOptions(public, message, sig, &Options{}) == nil })\n",
	},
	{
		Name: "signature-import", File: "crypto/ed25519/ed25519.go",
		Why:  "what the edits above need",
		find: "\t\"strconv\"\n",
		with: "\t\"strconv\"\n\t\"sync\"\n\t\"crypto/sha256\"\n",
	},
	{
		Name: "lzw-table", File: "compress/lzw/writer.go",
		Why:  "gossip compresses each packet with a new table of 64 KiB: two thirds of all garbage",
		find: "\ttable [tableSize]uint32\n}\n",
		with: "\t*exactWriting\n}\n\ntype exactWriting struct {\n\ttable [tableSize]uint32\n\tused []uint16\n}\n\n" +
			"var exactTable atomic.Pointer[exactWriting]\nvar exactRead atomic.Pointer[exactTables]\n",
	},
	{
		Name: "lzw-import", File: "compress/lzw/writer.go",
		Why:  "what the edit above needs",
		find: "\t\"io\"\n",
		with: "\t\"io\"\n\t\"sync/atomic\"\n",
	},
	{
		Name: "lzw-take", File: "compress/lzw/writer.go",
		Why:  "the same, where a writer begins",
		find: "\tbw, ok := dst.(writer)\n\tif !ok && dst != nil {\n\t\tbw = bufio.NewWriter(dst)\n",
		with: "\tif w.exactWriting = exactTable.Swap(nil); w.exactWriting == nil {\n\t\tw.exactWriting = new(exactWriting)\n\t}\n" +
			"\tbw, ok := dst.(writer)\n\tif !ok && dst != nil {\n\t\tbw = bufio.NewWriterSize(dst, 256)\n",
	},
	{
		Name: "lzw-used", File: "compress/lzw/writer.go",
		Why:  "a packet uses little of the table: only that is cleared",
		find: "\t\t\t\tw.table[hash] = (key << 12) | w.hi\n",
		with: "\t\t\t\tw.table[hash] = (key << 12) | w.hi\n\t\t\t\tw.used = append(w.used, uint16(hash))\n",
	},
	{
		Name: "lzw-leave", File: "compress/lzw/writer.go",
		Why:  "the same, where it ends",
		find: "\treturn w.w.Flush()\n",
		with: "\tfor _, i := range w.used {\n\t\tw.table[i] = invalidEntry\n\t}\n\tw.used = w.used[:0]\n\texactTable.Store(w.exactWriting)\n\treturn w.w.Flush()\n",
	},
	{
		Name: "lzw-read-tables", File: "compress/lzw/reader.go",
		Why:  "the same for readers, which write to their tables before they read them",
		find: "\tsuffix [1 << maxWidth]uint8\n\tprefix [1 << maxWidth]uint16\n",
		with: "\t*exactTables\n",
	},
	{
		Name: "lzw-read-output", File: "compress/lzw/reader.go",
		Why:  "the third of them",
		find: "\toutput [2 * 1 << maxWidth]byte\n",
		with: "\n",
	},
	{
		Name: "lzw-read-take", File: "compress/lzw/reader.go",
		Why:  "where a reader begins",
		find: "\tr.r = br\n",
		with: "\tr.r = br\n\tif r.exactTables = exactRead.Swap(nil); r.exactTables == nil {\n\t\tr.exactTables = new(exactTables)\n\t}\n",
	},
	{
		Name: "lzw-read-leave", File: "compress/lzw/reader.go",
		Why:  "where it ends",
		find: "func (r *Reader) Close() error {\n",
		with: "type exactTables struct {\n\tsuffix [1 << maxWidth]uint8\n\tprefix [1 << maxWidth]uint16\n\toutput [2 << maxWidth]byte\n}\n\n" +
			"func (r *Reader) Close() error {\n\tif len(r.toRead) == 0 {\n\t\texactRead.Store(r.exactTables)\n\t\tr.exactTables = nil\n\t}\n",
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
}
