package install

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/update"
)

// needEngine skips the test unless podman is usable, and keeps podman's state in a temporary
// directory.
func needEngine(t *testing.T) {
	t.Helper()
	if os.Getenv("STARLING_CONTAINERS") == "" {
		t.Skip("it takes minutes: set STARLING_CONTAINERS=1")
	}
	for _, tool := range []string{"podman", "busybox"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("needs %s", tool)
		}
	}
	if os.Getuid() != 0 {
		t.Skip("needs root: containers of others hide their processes")
	}
	dir, err := os.MkdirTemp("", "podman") // podman rejects long paths
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	write := func(variable, name, text string) {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		t.Setenv(variable, path)
	}
	// These limits and cgroup settings also work inside a container, where they cannot be raised.
	engine := "[engine]\ncgroup_manager = \"cgroupfs\"\nevents_logger = \"file\"\n"
	if _, err := exec.LookPath("runc"); err == nil {
		engine += "runtime = \"runc\"\n"
	}
	engine += "[network]\nnetwork_config_dir = \"" + dir + "/networks\"\n"
	write("CONTAINERS_CONF", "containers.conf", "[containers]\npidns = \"host\"\ndefault_ulimits = [\"nofile=20000:20000\", \"nproc=32768:32768\"]\n"+engine)
	write("CONTAINERS_STORAGE_CONF", "storage.conf", "[storage]\ndriver = \"vfs\"\ngraphroot = \""+dir+"/store\"\nrunroot = \""+dir+"/run\"\n")
	t.Cleanup(func() {
		out, err := exec.Command("podman", "rm", "--all", "--force", "--time", "0").CombinedOutput()
		require.NoError(t, err, string(out))
	})
}

// writeContainer writes a container image that runs script into a slot, in the layout of a real
// build.
func (r robot) writeContainer(slot update.Slot, script string) Payload {
	dir := filepath.Join(r.root, "app", slot.String())
	require.NoError(r.t, os.RemoveAll(dir))
	require.NoError(r.t, os.MkdirAll(filepath.Join(dir, "layers"), 0o755))
	layer := toolsLayer(r.t)
	name := "layers/" + manifest.Sum(layer).String() + ".tar"
	config, err := json.Marshal(map[string]any{
		"architecture": runtime.GOARCH, "os": "linux",
		"config": map[string]any{
			"Entrypoint":  []string{"/bin/sh", "-c", script},
			"Healthcheck": map[string]any{"Test": []string{"CMD-SHELL", "[ -e $STARLING_DATA/well ] || { echo no fix; exit 1; }"}, "Interval": 100_000_000, "Retries": 2},
		},
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{"sha256:" + manifest.Sum(layer).String()}},
	})
	require.NoError(r.t, err)
	list, err := json.Marshal([]container.Image{{
		Config: "image.json", RepoTags: []string{"localhost/starling:" + manifest.Sum(config).String()[:24]}, Layers: []string{name},
	}})
	require.NoError(r.t, err)
	for file, data := range map[string][]byte{name: layer, "image.json": config, containerList: list} {
		require.NoError(r.t, os.WriteFile(filepath.Join(dir, file), data, 0o644))
	}
	return Payload{Slot: slot, Release: manifest.Ref{Version: "1.2.3", Counter: 1, Digest: manifest.Sum(config)}}
}

// writeCompose puts a compose file into a slot, with a service that runs a script.
func (r robot) writeCompose(slot update.Slot, script string) Payload {
	p := r.writeContainer(slot, script)
	dir := filepath.Join(r.root, "app", slot.String())
	image, images := container.ImageIn(dir), filepath.Join(dir, manifest.ComposeImages)
	config := p.Release.Digest.String() + ".json"
	require.NoError(r.t, errors.Join(
		os.Rename(filepath.Join(dir, image.Config), filepath.Join(dir, config)), os.Rename(dir, dir+".new"), os.Mkdir(dir, 0o755), os.Rename(dir+".new", images)))
	image.Config = config
	list, err := json.Marshal([]*container.Image{image})
	require.NoError(r.t, err)
	hostPIDs := "" // podman takes it from containers.conf, and podman-compose does not support the key
	if r.engine == "docker" {
		hostPIDs = "pid: host"
	}
	for name, text := range map[string]string{
		manifest.ComposeImages + "/" + containerList: string(list), manifest.ComposeServices: `["nav"]`,
		"compose.yaml": `services:
  nav:
    image: ` + image.Tag() + `
    ` + hostPIDs + `
    environment: {STARLING_DATA: "${STARLING_DATA}", STARLING_CACHE: "${STARLING_CACHE}", STARLING_VERSION: "${STARLING_VERSION}", RATE: "${RATE}"}
    volumes: ["${STARLING_DATA}:${STARLING_DATA}", "${STARLING_CACHE}:${STARLING_CACHE}"]
`} {
		require.NoError(r.t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return p
}

// needDocker connects Docker's command line to a podman service that the test starts.
func needDocker(t *testing.T) {
	t.Helper()
	needEngine(t)
	if _, err := exec.LookPath("docker"); err != nil {
		t.Skip("needs docker's command line")
	}
	dir, err := os.MkdirTemp("", "engine") // a socket's path must be short
	require.NoError(t, err)
	socket := "unix://" + dir + "/socket"
	t.Setenv("DOCKER_HOST", socket)
	service := exec.Command("podman", "system", "service", "--time=0", socket)
	require.NoError(t, service.Start())
	t.Cleanup(func() {
		require.NoError(t, service.Process.Kill())
		require.ErrorContains(t, service.Wait(), "killed")
		require.NoError(t, os.RemoveAll(dir))
	})
	require.Eventually(t, func() bool { return exec.Command("docker", "ps").Run() == nil }, testTimeout, 100*time.Millisecond)
}

// toolsLayer returns an image layer with a shell and a few tools.
func toolsLayer(t *testing.T) []byte {
	busybox, err := exec.LookPath("busybox")
	require.NoError(t, err)
	in, err := os.Open(busybox)
	require.NoError(t, err)
	defer in.Close()
	info, err := in.Stat()
	require.NoError(t, err)
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "bin/busybox", Mode: 0o755, Size: info.Size()}))
	_, err = io.Copy(w, in)
	require.NoError(t, err)
	for _, tool := range []string{"sh", "mv", "sleep", "grep"} {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: "bin/" + tool, Typeflag: tar.TypeSymlink, Linkname: "busybox", Mode: 0o777}))
	}
	require.NoError(t, w.Close())
	return b.Bytes()
}

// Like a program, a container is started, adopted, reported when it exits, and stopped.
func TestContainer(t *testing.T) {
	needEngine(t)
	r := robot{t: t, root: t.TempDir(), contained: true}
	d := r.driver()
	require.True(t, d.Capabilities().Container)
	stop := r.run(d)
	first := r.write(update.A, ready)
	require.NoError(t, d.Install(bounded(t), first))
	require.NoError(t, d.Activate(bounded(t), first, false))
	pid := r.up()
	require.NoError(t, d.Commit(bounded(t), first))
	stop()
	require.True(t, running(pid), "the daemon's death is not the container's")

	for _, lost := range []bool{false, true} {
		if lost {
			require.NoError(t, os.Remove(d.pidPath()))
		}
		next := r.driver()
		f, err := next.Find(bounded(t))
		require.NoError(t, err)
		require.Equal(t, Found{Linked: true, Link: update.A, Marked: true, Mark: update.A, Running: true, Slot: update.A}, f, "pid file lost: %v", lost)
		d = next
	}

	defer r.run(d)()
	require.NoError(t, d.Activate(bounded(t), r.write(update.B, ready), false))
	second := r.up()
	require.False(t, running(pid), "two programs would command the same wheels")
	require.True(t, running(second))
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, "echo 'no such camera' >&2; exit 3"), false))
	select {
	case e := <-d.Exited():
		require.Equal(t, Exit{Slot: update.A, Code: 3, Reason: "exit status 3", Said: "no such camera", Log: d.cfg.Log}, e)
	case <-bounded(t).Done():
		t.Fatal("its end was not told")
	}

	require.NoError(t, d.Stop(bounded(t)))
	log, err := os.ReadFile(d.cfg.Log)
	require.NoError(t, err)
	require.Contains(t, string(log), "no such camera\n", "its output would go with the container")

	// Images that no slot holds are removed from the engine.
	require.NoError(t, d.Commit(bounded(t), r.write(update.B, "exec sleep 60")))
	tags, err := exec.Command("podman", "images", "--format", "{{.Repository}}:{{.Tag}}").Output()
	require.NoError(t, err)
	require.Equal(t, container.ImageIn(d.SlotDir(update.A)).Tag()+"\n", string(tags))
	require.NoError(t, d.Stop(bounded(t)))
	names, err := exec.Command("podman", "ps", "--all", "--quiet").Output()
	require.NoError(t, err)
	require.Empty(t, string(names))
}

// The second image has the layer of the first. Its file is removed, to show that the engine does not get it.
func TestContainerLoadsOnlyNewLayers(t *testing.T) {
	needEngine(t)
	r := robot{t: t, root: t.TempDir(), contained: true}
	d := r.driver()
	defer r.run(d)()
	require.NoError(t, d.Install(bounded(t), r.write(update.A, "exec sleep 60")))
	second := r.write(update.B, ready)
	require.NoError(t, os.Remove(filepath.Join(d.SlotDir(update.B), container.ImageIn(d.SlotDir(update.B)).Layers[0])))
	require.NoError(t, d.Install(bounded(t), second))
	require.NoError(t, d.Activate(bounded(t), second, false))
	require.True(t, running(r.up()))
	require.NoError(t, d.Stop(bounded(t)))
}

// An image's HEALTHCHECK runs as a probe.
func TestAHealthcheckIsAProbe(t *testing.T) {
	needEngine(t)
	r := robot{t: t, root: t.TempDir(), contained: true}
	d := r.driver()
	p, err := NewProbes(nil)
	require.NoError(t, err)
	p.Also(d)
	require.Empty(t, d.Watches())
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, ready), false))
	r.up()
	ctx, cancel := context.WithCancel(bounded(t))
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	require.Equal(t, update.Probe{Reason: "probe healthcheck: exit status 1: no fix"}, <-p.Results())
	require.NoError(t, os.WriteFile(filepath.Join(d.cfg.Data, "well"), nil, 0o644))
	for !(<-p.Results()).OK {
		require.NoError(t, ctx.Err())
	}
	cancel()
	require.NoError(t, <-done)
}

// A container can replace a program, and the reverse.
func TestContainerReplacesAProgramAndViceVersa(t *testing.T) {
	needEngine(t)
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, ready), false))
	program := r.up()
	r.contained = true
	require.NoError(t, d.Activate(bounded(t), r.write(update.B, ready), false))
	container := r.up()
	require.False(t, running(program))
	r.contained = false
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, ready), true))
	r.up()
	require.False(t, running(container))
}

// Two containers run at once only if the release requests it, and only during its trial.
func TestContainerBlueGreenDuringTheTrial(t *testing.T) {
	needEngine(t)
	r := robot{t: t, root: t.TempDir(), contained: true}
	d := r.driver()
	a, b := r.write(update.A, ready), r.write(update.B, ready)
	r.writeSettings(update.B, manifest.Settings{Beside: true})
	require.NoError(t, d.Activate(bounded(t), a, false))
	old := r.up()
	for _, healthy := range []bool{false, true} {
		require.NoError(t, d.Activate(bounded(t), b, false))
		tried := r.up()
		require.NoError(t, d.Commit(bounded(t), a), "repeated, and late")
		d = r.driver() // the daemon dies meanwhile
		f, err := d.Find(bounded(t))
		require.NoError(t, err)
		require.Equal(t, update.B, f.Slot)
		require.True(t, running(old) && running(tried))
		if healthy {
			require.NoError(t, d.Commit(bounded(t), b))
		} else {
			require.NoError(t, d.Activate(bounded(t), a, true))
		}
		require.Equal(t, []bool{!healthy, healthy}, []bool{running(old), running(tried)})
	}
}

// Docker's daemon may start after starlingd, or never.
func TestUnresponsiveEngineDefersTheUpdate(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	r.engine = writeExecutable(t, filepath.Join(r.root, "docker"), `echo "docker: Cannot connect to the Docker daemon" >&2; echo "See 'docker ps --help'." >&2; exit 1`)
	d := r.driver()
	require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(update.B), containerList), []byte(`[{"RepoTags":["localhost/starling:1"]}]`), 0o644))
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, ready), false), "a program needs no engine")
	pid := r.up()
	for _, err := range []error{d.Install(bounded(t), Payload{Slot: update.B}), d.Activate(bounded(t), Payload{Slot: update.B}, false)} {
		require.ErrorIs(t, err, ErrLater)
		require.EqualError(t, err, "Cannot connect to the Docker daemon (docker ps: exit status 1)")
	}
	require.True(t, running(pid))
}

func TestContainersOfAComposeFileGetTheirGrace(t *testing.T) {
	needEngine(t)
	r := robot{t: t, root: t.TempDir(), composed: true}
	d := r.driver()
	if !d.Capabilities().Compose {
		t.Skip("needs a compose tool")
	}
	p := r.write(update.A, fmt.Sprintf(`trap 'sleep %.0f; : >"$STARLING_DATA/parked"; exit' TERM; `, 2*d.cfg.Grace.Seconds())+ready)
	require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(update.A), manifest.ComposeGrace), []byte("50"), 0o644))
	require.NoError(t, d.Activate(bounded(t), p, false))
	r.up()
	require.NoError(t, d.Stop(bounded(t)))
	require.FileExists(t, filepath.Join(d.cfg.Data, "parked"))
}

const containerList, serviceLabel = "manifest.json", "com.docker.compose.service"
