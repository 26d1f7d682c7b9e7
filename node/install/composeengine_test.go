package install

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/composefile"
	"github.com/starling-swarm/starling/node/update"
)

// fakeEngine logs its calls and prints prepared files. Like Docker's containerd store, it finds
// images only by tag.
const fakeEngine = `echo "${0##*/} $*" >>"${0%/*}/calls"
case "$*" in
*" up"*) echo "$DOCKER_HOST $0 $*" >"$STARLING_DATA/tool"; ` + ready + ` ;;
*version) cat "$0.version" ;;
*"config -q") ! cat "$0.config" 2>/dev/null ;;
load) tar -xOf - manifest.json >>"$0.images" ;;
"image inspect"*) grep -qsF "\"$5\"" "$0.images" ;;
"rm "*) : >"$0.ps" ;;
*) cat "$0.$1" 2>/dev/null || true ;;
esac`

// A fakeHost is a robot on which only fake engines and compose tools are installed.
type fakeHost struct {
	robot
	bin string
	d   *DirSlot
}

func newFakeHost(t *testing.T, programs ...string) *fakeHost {
	h := &fakeHost{robot: robot{t: t, root: t.TempDir()}, bin: t.TempDir()}
	for _, name := range []string{"sh", "cat", "chmod", "grep", "mv", "sleep", "tar"} {
		path, err := exec.LookPath(name)
		require.NoError(t, err)
		require.NoError(t, os.Symlink(path, filepath.Join(h.bin, name)))
	}
	t.Setenv("PATH", h.bin)
	t.Setenv("CONTAINER_HOST", "unix://"+h.bin+"/absent")
	h.add(programs...)
	var err error
	h.d, err = NewDirSlot(DirSlotConfig{Root: h.root, Component: "app", Grace: 2 * time.Second})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, h.d.Stop(context.Background())) })
	return h
}

func (h *fakeHost) add(programs ...string) {
	versions := map[string]string{"podman": "4.3.1", "podman-compose": "1.0.3", "docker": "2.20.0", "docker-compose": "2.20.0"}
	for _, name := range programs {
		writeExecutable(h.t, filepath.Join(h.bin, name), fakeEngine)
		h.prints(name+".version", name+" version "+versions[name])
	}
}

func (h *fakeHost) prints(file, text string) {
	require.NoError(h.t, os.WriteFile(filepath.Join(h.bin, file), []byte(text), 0o644))
}

func (h *fakeHost) calls(pattern string) []string {
	data, err := os.ReadFile(filepath.Join(h.bin, "calls"))
	require.NoError(h.t, err)
	return regexp.MustCompile("(?m)^"+pattern+".*").FindAllString(string(data), -1)
}

// release writes a resolved release. IMAGE in services stands for an image with VOLUME /state.
func (h *fakeHost) release(slot update.Slot, services string) Payload {
	dir, id := h.d.SlotDir(slot), manifest.Sum([]byte(services)).String()
	tag := "localhost/starling/nav:1-" + id[:24]
	require.NoError(h.t, os.MkdirAll(filepath.Join(dir, manifest.ComposeImages), 0o755))
	for name, text := range map[string]string{
		"compose.yaml":                    "x-starling: {format: 1}\nservices: {" + strings.ReplaceAll(services, "IMAGE", "image: '"+tag+"'") + "}",
		"starling-images/manifest.json":   fmt.Sprintf(`[{"Config":"%s.json","RepoTags":[%q]}]`, id, tag),
		"starling-images/" + id + ".json": `{"config":{"Volumes":{"/state":{}}}}`,
	} {
		require.NoError(h.t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return Payload{Slot: slot, Release: manifest.Ref{Version: "1.0"}}
}

// update installs, starts and commits a release, and returns how the tool was called.
func (h *fakeHost) update(p Payload) string {
	h.t.Helper()
	require.NoError(h.t, h.d.Install(bounded(h.t), p))
	require.NoError(h.t, h.d.Activate(bounded(h.t), p, p.Rollback))
	h.up()
	require.NoError(h.t, h.d.Commit(bounded(h.t), p))
	data, err := os.ReadFile(filepath.Join(h.d.cfg.Data, "tool"))
	require.NoError(h.t, err)
	return string(data)
}

func (h *fakeHost) defers(services, reason string) {
	h.t.Helper()
	err := h.d.Install(bounded(h.t), h.release(update.B, services))
	require.ErrorIs(h.t, err, ErrLater)
	require.ErrorContains(h.t, err, reason)
}

func TestDockersContainerdStoreGetsAllLayersAtOnce(t *testing.T) {
	for info, sendsAll := range map[string]bool{
		`{"DriverStatus":[["driver-type","io.containerd.snapshotter.v1"]]}`: true,
		`{"DriverStatus":[["Backing Filesystem","extfs"]]}`:                 false,
	} {
		t.Run("", func(t *testing.T) {
			h := newFakeHost(t, "docker")
			writeExecutable(t, filepath.Join(h.bin, "docker"), strings.Replace(fakeEngine, "load) tar -xOf -", `load) cat >"$0.tar"; tar -xOf "$0.tar"`, 1))
			h.prints("docker.info", info)
			for slot, service := range []string{"nav", "arm"} {
				p := h.release(update.Slot(slot), service+": {IMAGE}")
				dir := filepath.Join(h.d.SlotDir(p.Slot), manifest.ComposeImages)
				list, err := os.ReadFile(filepath.Join(dir, "manifest.json"))
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(filepath.Join(dir, "manifest.json"), []byte(strings.Replace(string(list), "{", `{"Layers":["base.tar"],`, 1)), 0o644))
				require.NoError(t, os.WriteFile(filepath.Join(dir, "base.tar"), []byte("the shared layer"), 0o644))
				require.NoError(t, h.d.Install(bounded(t), p))
			}
			require.Len(t, h.calls("docker load"), 2)
			archive, err := os.ReadFile(filepath.Join(h.bin, "docker.tar"))
			require.NoError(t, err)
			require.Equal(t, sendsAll, strings.Contains(string(archive), "the shared layer"))
		})
	}
}

func TestUnsupportedKeyDefersAnUpdateButNoRollback(t *testing.T) {
	h := newFakeHost(t, "podman", "podman-compose", "docker-compose")
	const services = "nav: {IMAGE, ipc: host}"
	h.defers(services, "podman-compose ignores ipc")
	back := h.release(update.A, services)
	back.Rollback = true
	require.Contains(t, h.update(back), "/podman-compose ")

	t.Chdir(h.bin) // the path of a socket must be short
	socket, err := net.Listen("unix", "api")
	require.NoError(t, err)
	defer socket.Close()
	t.Setenv("CONTAINER_HOST", "unix://api")
	require.Regexp(t, "^unix://api .*/docker-compose .*compose-b/compose.json .* up --pull never", h.update(h.release(update.B, services)))
}

func TestMissingVariableDefersEvenARollback(t *testing.T) {
	h := newFakeHost(t, "podman", "podman-compose")
	h.update(h.release(update.A, "nav: {IMAGE}"))
	back := h.release(update.B, "nav: {IMAGE, command: ['${BROKER:?}']}")
	back.Rollback = true
	require.ErrorIs(t, h.d.Install(bounded(t), back), ErrLater)

	back.Config = &RobotConfig{Values: map[string]string{"BROKER": "base"}}
	require.NoError(t, h.d.Install(bounded(t), back))
	back.Config = &RobotConfig{}
	err := h.d.Activate(bounded(t), back, false)
	require.ErrorIs(t, err, ErrLater)
	require.ErrorContains(t, err, "needs BROKER")
	found, err := h.d.Find(bounded(t))
	require.NoError(t, err)
	require.True(t, found.Running && found.Slot == update.A, "%+v", found)
}

func TestDockerDefersWhatItCannotRun(t *testing.T) {
	h := newFakeHost(t, "docker")
	h.prints("docker.info", `{"ServerVersion":"20.10.24+dfsg1","MemoryLimit":false,"Runtimes":{"runc":{"path":"runc"}}}`)
	h.defers("nav: {IMAGE, mem_limit: 1g}", "mem_limit cannot be enforced")
	h.defers("nav: {IMAGE, runtime: nvidia}", "runtime nvidia is not installed")
	h.defers("nav: {IMAGE, healthcheck: {start_interval: 1s}}", "healthcheck.start_interval")
	h.defers("nav: {IMAGE, devices: ['${PORT:?}']}", "needs PORT")
	for _, message := range []string{
		"Unsupported config option for services.nav: 'gpus'", "services.nav Additional property gpus is not allowed",
		"services.nav additional properties 'gpus' not allowed",
	} {
		h.prints("docker.config", message)
		h.defers("nav: {IMAGE, gpus: all}", "docker-compose 2.20.0 does not support gpus")
	}
}

func TestComponentKeepsItsEngine(t *testing.T) {
	const services = "nav: {IMAGE}"
	h := newFakeHost(t, "podman", "podman-compose", "docker")
	require.Contains(t, h.update(h.release(update.A, services)), "/docker compose ")
	require.NoError(t, os.Remove(filepath.Join(h.bin, "docker")))
	h.defers(services, "docker holds the volumes")

	h = newFakeHost(t, "podman", "podman-compose")
	h.update(h.release(update.A, services))
	h.add("docker")
	require.Contains(t, h.update(h.release(update.B, services)), "/podman-compose ")

	h = newFakeHost(t, "podman", "podman-compose", "docker")
	h.prints("podman.volume", "created-under-an-older-version")
	require.Contains(t, h.update(h.release(update.A, services)), "/podman-compose ")
}

func TestImagesAndVolumesFollowTheSlots(t *testing.T) {
	h := newFakeHost(t, "docker")
	volume := func(service string) string {
		return h.d.containers.Project() + "_" + composefile.VolumeName(service, "/state")
	}
	h.prints("docker.volume", fmt.Sprintln(volume("nav"), volume("old"), h.d.containers.Project()+"_named", "other-"+volume("old")))
	h.update(h.release(update.A, "nav: {IMAGE}, old: {IMAGE}"))
	h.update(h.release(update.B, "nav: {IMAGE}"))
	require.Empty(t, h.calls("docker (rmi|volume rm)"), "a rollback needs them")
	h.update(h.release(update.A, "nav: {IMAGE, tty: true}"))
	require.Len(t, h.calls("docker load"), 3)
	require.Len(t, h.calls("docker rmi localhost/starling/nav:"), 1)
	require.Equal(t, []string{"docker volume rm " + volume("old")}, h.calls("docker volume rm"))
}

func TestServicesRestartAndStopInOrder(t *testing.T) {
	h := newFakeHost(t, "docker")
	h.update(h.release(update.A, "motors: {IMAGE, restart: always}, planner: {IMAGE, depends_on: [motors], stop_grace_period: 20s, pre_stop: [{command: x}]}"))
	const container = `{"Name":"/%s","Config":{"Labels":{"` + serviceLabel + `":"%[1]s"}},"State":{"Status":"exited"}}`
	h.prints("docker.ps", "1 2")
	h.prints("docker.inspect", "["+fmt.Sprintf(container, "motors")+","+fmt.Sprintf(container, "planner")+"]")
	require.ErrorContains(t, h.d.Watches()[0].Prober.Probe(bounded(t)), "motors exited")
	require.NoError(t, h.d.Stop(bounded(t)))
	require.Equal(t, []string{"docker start motors", "docker stop -t 20 planner", "docker stop -t 2 motors", "docker rm --force --volumes 1 2"},
		h.calls("docker (start|stop|rm) "))
	require.Len(t, h.calls("docker compose .* stop$"), 1, "the tool runs the hooks")
}

func TestVolumesAndDevicesOfAContainer(t *testing.T) {
	h := newFakeHost(t, "docker")
	h.d.containers.Options = []string{"-v", "/x:/a/:ro", "--mount=type=bind,src=/x,dst=/b", "--tmpfs=/c:size=1m"}
	h.d.cfg.Settings.Devices = []string{"/dev/null"}
	for name, text := range map[string]string{
		containerList: `[{"Config":"image.json","RepoTags":["localhost/starling:1"]}]`,
		"image.json":  `{"config":{"Volumes":{"/a":{},"/b":{},"/c":{},"/state":{}}}}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(h.d.SlotDir(update.A), name), []byte(text), 0o644))
	}
	h.prints("docker.inspect", "0") // the container's process has ended already
	require.NoError(t, h.d.Activate(bounded(t), Payload{Slot: update.A}, false))
	require.Contains(t, h.calls("docker run")[0],
		"size=1m --volume "+h.d.containers.Project()+"_"+composefile.VolumeName(manifest.ContainerDriver, "/state")+":/state --device=/dev/null:/dev/null ")
}

func TestRestartsFollowThePolicyAndKeepTheOutput(t *testing.T) {
	h := newFakeHost(t, "docker")
	h.update(h.release(update.A, `flash: {IMAGE, restart: "no"}, nav: {IMAGE, restart: "on-failure:2"}`))
	const container = `{"Name":"/%s","Config":{"Labels":{"` + serviceLabel + `":"%[1]s"}},"State":{"Status":"exited","ExitCode":1}}`
	h.prints("docker.ps", "1 2")
	h.prints("docker.inspect", "["+fmt.Sprintf(container, "flash")+","+fmt.Sprintf(container, "nav")+"]")
	h.prints("docker.logs", "lost the lidar\n")
	services := h.d.Watches()[0].Prober
	for range 4 {
		require.ErrorContains(t, services.Probe(bounded(t)), "exited with status 1")
	}
	require.Equal(t, []string{"docker start nav", "docker start nav"}, h.calls("docker start"))
	log, err := os.ReadFile(h.d.cfg.Log)
	require.NoError(t, err)
	require.Contains(t, string(log), "nav | lost the lidar\n")
	require.NotContains(t, string(log), "flash |")
}
