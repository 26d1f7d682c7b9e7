package install

import (
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/update"
)

// fakeLaunch behaves like "ros2 launch": it shuts its node down on SIGINT, and dies on SIGTERM. It
// runs in a shell that is named ros2, so that its process has the launcher's command line.
const fakeLaunch = `
sh -c 'trap "echo node TERM >>$STARLING_DATA/signals" TERM; trap "echo node down >>$STARLING_DATA/signals; exit" USR1; : >$STARLING_DATA/node; while :; do sleep 0.05; done' &
trap 'echo launch INT >>$STARLING_DATA/signals; kill -USR1 $!; wait; exit' INT
until [ -e $STARLING_DATA/node ]; do sleep 0.01; done
` + ready

func (r robot) signals() string {
	data, err := os.ReadFile(filepath.Join(r.root, "app", "data", "signals"))
	require.NoError(r.t, err)
	return string(data)
}

func TestROSLauncherGetsSIGINTFirstAndOnce(t *testing.T) {
	for _, script := range []string{"exec ./ros2 launch", ". /dev/null && ./ros2 launch | cat; echo ended"} {
		r := robot{t: t, root: t.TempDir()}
		d := r.driver()
		d.cfg.Grace = testTimeout
		stop := r.run(d)
		p := r.write(update.A, script)
		require.NoError(t, os.Symlink("/bin/sh", filepath.Join(d.SlotDir(update.A), "ros2")))
		require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(update.A), "launch"), []byte(fakeLaunch), 0o644))
		require.NoError(t, d.Activate(bounded(t), p, false))
		r.up()
		require.NoError(t, d.Stop(bounded(t)))
		require.Equal(t, "launch INT\nnode down\n", r.signals(), script)
		stop()
	}
}

func TestStopSignalSetting(t *testing.T) {
	// As if a shell had started the node in the background. signal.Reset cannot undo this: it would
	// leave SIGINT ignored without signal.Ignored reporting it, and break later tests.
	signal.Ignore(syscall.SIGINT)
	const traps = `for s in TERM INT USR1; do trap "echo $s >>$STARLING_DATA/signals; exit" $s; done; ` + ready
	for _, c := range []struct{ release, robot, script, want string }{
		{"", "", traps, "TERM\n"},
		{"SIGINT", "", traps, "INT\n"},
		{"SIGINT", "SIGUSR1", traps, "USR1\n"},
		{"SIGINT", "", "(" + strings.Replace(traps, "INT ", "", 1) + ") & wait", "TERM\n"}, // a background command ignores SIGINT
	} {
		r := robot{t: t, root: t.TempDir(), own: manifest.Settings{StopSignal: c.robot}}
		d := r.driver()
		d.cfg.Grace = testTimeout
		p := r.write(update.A, c.script)
		r.writeSettings(update.A, manifest.Settings{StopSignal: c.release})
		require.NoError(t, d.Activate(bounded(t), p, false))
		r.up()
		require.NoError(t, d.Stop(bounded(t)))
		require.Equal(t, c.want, r.signals(), "%+v", c)
	}
}

func TestUnitGetsStopSignalAndDefaults(t *testing.T) {
	s, root := newSystemd(t), t.TempDir()
	d, r := s.driver(root), robot{t: t, root: root}
	start := func() (dropIn, env string) {
		require.NoError(t, d.Activate(bounded(t), r.write(update.A, "exec ros2 bag record -a"), false))
		data, err := os.ReadFile(filepath.Join(root, "etc", "nav.service.d", "zz-starling-limits.conf"))
		require.NoError(t, err)
		variables, err := os.ReadFile(filepath.Join(root, "app", "environment"))
		require.NoError(t, err)
		return string(data), string(variables)
	}
	s.set("KillSignal", "15", "User", "nobody")
	dropIn, env := start()
	require.Contains(t, dropIn, "KillSignal=SIGINT\n")
	require.Contains(t, env, "PYTHONUNBUFFERED=")
	require.Contains(t, env, `HOME="`+root+`/app/data"`, "the user has no home")

	own := filepath.Join(root, "nav.env")
	require.NoError(t, os.WriteFile(own, []byte("HOME=/srv\n"), 0o600))
	s.set("KillSignal", "3", "Environment", `A=1 "PYTHONUNBUFFERED="`, "EnvironmentFiles", own+" (ignore_errors=no)")
	dropIn, env = start()
	require.NotContains(t, dropIn, "KillSignal", "the unit's own signal stays")
	require.NotRegexp(t, "PYTHONUNBUFFERED|HOME", env)

	r.writeSettings(update.A, manifest.Settings{StopSignal: "SIGHUP"})
	dropIn, _ = start()
	require.Contains(t, dropIn, "KillSignal=SIGHUP\n")
}

func TestContainersGetStopSignalAndDefaults(t *testing.T) {
	h := newFakeHost(t, "docker")
	h.update(h.release(update.A, `nav: {IMAGE, command: 'bash -c "source /opt/setup.bash && ros2 launch nav nav.py"'},
 log: {IMAGE, command: [ros2, launch, log.py], stop_signal: SIGQUIT, environment: {PYTHONUNBUFFERED: ''}}, web: {IMAGE}`))
	var file struct {
		Services map[string]struct {
			StopSignal  string `json:"stop_signal"`
			Environment map[string]string
		}
	}
	require.NoError(t, fsutil.ReadJSON(filepath.Join(h.root, "app", "compose-a", "compose.json"), 1<<20, &file))
	for name, want := range map[string][2]string{"nav": {"SIGINT", "1"}, "log": {"SIGQUIT", ""}, "web": {"", "1"}} {
		s := file.Services[name]
		require.Equal(t, want, [2]string{s.StopSignal, s.Environment["PYTHONUNBUFFERED"]}, name)
	}

	h.d.cfg.Settings.Env = map[string]string{"KEY": "secret\nlines"}
	for name, text := range map[string]string{
		containerList: `[{"Config":"image.json","RepoTags":["localhost/starling:1"]}]`,
		"image.json":  `{"config":{"Entrypoint":["/ros_entrypoint.sh"],"Cmd":["roslaunch","nav.launch"]}}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(h.d.SlotDir(update.B), name), []byte(text), 0o644))
	}
	h.prints("docker.inspect", "0") // the container's process has ended already
	h.prints("docker.ps", "")
	require.NoError(t, h.d.Activate(bounded(t), Payload{Slot: update.B}, false))
	require.Contains(t, h.calls("docker run")[0], " --stop-signal SIGINT --env KEY --env-file ")
}
