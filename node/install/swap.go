package install

import "github.com/starling-swarm/starling/artifacts/manifest"

// memoryCgroupV1 is where systemd mounts the memory controller of cgroup v1.
const memoryCgroupV1 = "/sys/fs/cgroup/memory"

// noSwapCommand returns an ExecStartPre command line that keeps a service from swapping at its
// memory limit, or "" if none is needed. mount is memoryCgroupV1. The command needs root.
//
// systemd ignores MemorySwapMax under cgroup v1. A swappiness of 0 has the same effect at the limit
// and, unlike memory.memsw.limit_in_bytes, needs no swap accounting in the kernel. The service
// sets it itself, because cgroups are read-only in the node's sandbox.
func noSwapCommand(limits manifest.Limits, mount string) string {
	if limits.MemoryBytes <= 0 || missing(mount+"/memory.swappiness") {
		return ""
	}
	return `/bin/sh -c 'g=$$(grep -x "[0-9]*:memory:.*[.]service" /proc/self/cgroup)` +
		` && echo 0 >"` + mount + `$${g#*:memory:}/memory.swappiness"` +
		` || echo "starling: cannot disable swap under cgroup v1, so this program may swap at its` +
		` memory limit: turn swap off, or boot with cgroup v2" >&2'`
}
