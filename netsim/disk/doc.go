// Package disk gives simulated machines disks that can fill up, corrupt writes, and lose unsynced
// data on a power failure.
//
//	set, err := disk.New(disk.Config{Dir: "swarm", Forgets: true})
//	err = set.Hook()       // the program must be built by exact.Build
//	d := set.Add("cart-1") // holds everything under swarm/cart-1
//	d.Fill(64 << 10)
//	lost := d.Cut(random, true)
//	d.PowerOn()
//
// The files are real files on the host, preferably on a RAM disk. Their contents are what a running
// machine sees. A Set intercepts the system calls that modify them, so it covers all users of
// package os and golang.org/x/sys/unix. For each disk, it records the changes that a power cut can
// undo:
//
//   - for each file, its size at the last sync, and the previous contents of the pages that were
//     written since then;
//   - for each directory, the entries created, removed and renamed since its last sync.
//
// This matches the guarantees of POSIX, which are weaker than those of most file systems. For
// example, syncing a new file does not persist its name, so its directory must be synced too.
// Changes older than WriteBack count as synced.
//
// The model has these limits:
//
//   - A power cut does not affect modes, times or extended attributes.
//   - A corrupted write is visible immediately, rather than after the page cache has evicted the
//     correct data.
//   - Calls that Starling does not use fail on a disk, so that no write escapes tracking: shared
//     writable mappings, truncation by path, vectored and in-kernel copies, preallocation, unnamed
//     temporary files, and renaming over a directory.
//   - Descriptors duplicated by fcntl, and io_uring, are not tracked.
package disk
