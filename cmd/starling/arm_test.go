package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
)

// packagesEnv is the environment variable that names a directory with the Debian packages for
// amd64, arm64 and armhf.
const packagesEnv = "STARLING_PACKAGES"

// The packaged daemons for arm64 and armhf join an amd64 swarm, vote, update and roll back.
func TestArmSwarm(t *testing.T) {
	s := newPackagedSwarm(t)
	amd64, spare := s.add("amd64", s.todays), s.add("spare", s.todays)
	arm64, armhf := s.add("arm64", unpackDeb(t, "arm64")), s.add("armhf", unpackDeb(t, "armhf"))
	s.settle()

	t.Log("three of four voters are online, so each decision needs both Arm robots")
	spare.stop()
	needsAll := func(st *node.Status) bool {
		q := st.Quorum
		return q.OK && len(q.Voters) == 4 && q.Alive == 3 && q.Need == 3
	}
	s.operator.until("needs every online voter", needsAll)
	s.types(0, "starling ship %s --version 1.1 --plan quick.yaml --canary armhf --detach --yes", s.variants("1.1", ""))
	for _, r := range []*machine{armhf, arm64, amd64} {
		r.until("runs 1.1", runs("app", "1.1"))
		require.Equal(t, []string{"1.0", "1.1"}, r.starts())
		require.FileExists(t, filepath.Join(r.data, "variant-"+r.name))
	}
	s.operator.until("still needs every online voter", needsAll)
	spare.start(s.todays)
	s.version = "1.1"
	s.settle()
	s.operator.until("sees the rollout completed", func(st *node.Status) bool { return st.Rollout.Status == order.Finished.String() })

	for _, c := range []struct {
		leader, canary *machine
		version        string
	}{{arm64, armhf, "1.2"}, {armhf, arm64, "1.3"}} {
		t.Logf("%s leads, and %s rolls back a release that crashes", c.leader.name, c.canary.name)
		s.types(0, "starling voters set %s --yes", c.leader.name)
		s.operator.until("follows "+c.leader.name, func(st *node.Status) bool { return st.Quorum.OK && string(st.Quorum.Leader) == c.leader.name })
		// The trial must outlast the time that a slow node takes to notice the crash.
		out := s.types(3, "starling ship %s --version %s --plan quick.yaml --min-healthy 30s --canary %s --yes",
			s.variants(c.version, "exit 1\n"), c.version, c.canary.name)
		require.Contains(t, out, c.canary.name+": program exited")
		c.canary.until("runs 1.1 again", runs("app", "1.1"))
		require.Equal(t, []string{"1.0", "1.1", c.version, "1.1"}, slices.Compact(c.canary.started()))
	}
	require.Equal(t, []string{"1.0", "1.1"}, amd64.starts())
}

// The armhf programs build an image above 4 GiB, download it, install it and upload it to another
// robot. The test writes 13 GB to the temporary directory.
func TestArmLargeImage(t *testing.T) {
	s, arm := newPackagedSwarm(t), unpackDeb(t, "armhf")
	defer func(usual time.Duration) { patience = usual }(patience)
	patience = time.Hour // the emulator takes minutes to hash the image once
	s.types(0, "starling voters set laptop")
	armhf, amd64 := s.add("armhf", arm), s.add("amd64", s.todays)
	for _, r := range s.robots {
		r.until("runs 1.0", runs("app", "1.0"))
	}
	s.types(0, "starling voters set armhf --yes")
	amd64.stop()

	// The file is sparse, with a different text across each boundary at which a 32-bit offset
	// overflows. The program follows it in the image.
	s.source("1.1")
	f, err := os.Create(s.path("1.1", "map"))
	require.NoError(t, err)
	for _, at := range []int64{0, 1<<31 - 4, 1<<32 - 4, 1<<32 + 8<<20} {
		_, err := f.WriteAt(fmt.Append(nil, "offset ", at), at)
		require.NoError(t, err)
	}
	require.NoError(t, f.Close())
	installs := func(r *machine) {
		r.until("runs 1.1", runs("app", "1.1"))
		s.types(0, "cmp 1.1/map %s/state/slots/app/current/map", r.name)
	}

	s.cli(arm, "release", "build", s.path("1.1"), "--version", "1.1", "-o", s.path("large.star"))
	s.types(0, "starling release sign large.star && starling release import large.star")
	s.types(0, "starling rollout start 1.1 --plan quick.yaml --canary armhf --install-deadline 1h --yes")
	installs(armhf)
	s.operator.stop() // armhf is now the only source
	amd64.start(s.todays)
	installs(amd64)
}

// A packagedSwarm is a swarm whose members run the programs of the Debian packages. The operator
// uses amd64.
type packagedSwarm struct{ *terminal }

func newPackagedSwarm(t *testing.T) packagedSwarm {
	if os.Getenv(packagesEnv) == "" {
		t.Skipf("%s names no directory with Debian packages: bash .ci/long arm builds them and runs this test", packagesEnv)
	}
	amd64 := unpackDeb(t, "amd64")
	// An emulated node on a loaded machine is too slow for the timeouts of the profile "local".
	s := packagedSwarm{&terminal{foundWithProfile(t, amd64, "lan", "--listen", "127.0.0.1:0"), amd64}}
	require.NoError(t, os.WriteFile(s.path("quick.yaml"), []byte(quick), 0o600))
	return s
}

// add joins a robot that runs build b.
func (s packagedSwarm) add(name string, b build) *machine {
	s.join(b, name, s.invite(s.todays))
	return s.robots[len(s.robots)-1]
}

// variants writes one variant for each platform, and returns the flags that select them. Each
// program creates a file with the name of its variant, and then runs the shell commands in extra.
func (s packagedSwarm) variants(version, extra string) (flags string) {
	const program = `#!/bin/sh
echo "$STARLING_VERSION $$" >> "$STARLING_DATA/starts"
: > "$STARLING_DATA/variant-%s"
%swhile [ -d "$STARLING_SLOT" ]; do sleep 0.5; done # %s
`
	for name, platform := range map[string]string{"amd64": "linux/amd64", "arm64": "linux/arm64", "armhf": "linux/arm"} {
		dir := s.path(version, name)
		require.NoError(s.t, os.MkdirAll(dir, 0o755))
		require.NoError(s.t, os.WriteFile(filepath.Join(dir, "run"), fmt.Appendf(nil, program, name, extra, version), 0o755))
		flags += fmt.Sprintf(" --variant %s=%s,platform=%s", name, dir, platform)
	}
	return flags
}

// unpackDeb extracts the package for a Debian architecture. For Arm, the build consists of scripts
// that call the emulator, so that the machine needs no binfmt handlers.
func unpackDeb(t *testing.T, arch string) build {
	debs, err := filepath.Glob(filepath.Join(os.Getenv(packagesEnv), "starling_*_"+arch+".deb"))
	require.NoError(t, err)
	require.Len(t, debs, 1, "packages for %s", arch)
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "dpkg-deb", "--extract", debs[0], dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	bin := filepath.Join(dir, "usr", "bin")
	if arch == "amd64" {
		return build(bin)
	}
	emulator, err := exec.LookPath(map[string]string{"arm64": "qemu-aarch64-static", "armhf": "qemu-arm-static"}[arch])
	require.NoError(t, err)
	for _, name := range []string{"starling", "starlingd"} {
		script := fmt.Appendf(nil, "#!/bin/sh\nexec '%s' '%s' \"$@\"\n", emulator, filepath.Join(bin, name))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), script, 0o755))
	}
	return build(dir)
}
