package install

import (
	"bytes"
	"context"
	"encoding/json"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

const (
	password = `pw-7f3a "x" $y`
	// These values have the characters that shells, systemd, engines or compose tools interpret.
	oneLine  = ` "a" 'b' $HOME ${STARLING_SLOT} $$ 100% %h \n \\ ` + "`x` #ü 日本\t\\"
	twoLines = oneLine + "\r\n\n; next\n"
)

func r07(values map[string]string, secrets ...string) *RobotConfig {
	return &RobotConfig{Robot: "r07", Swarm: "yard", Labels: map[string]string{"site": "north", "arm.kind": "a, b"}, Values: values, Secrets: secrets}
}

// dumpConfig is a script that writes its variables and its settings file to the data directory.
const dumpConfig = `printf '%s|' "$STARLING_ROBOT" "$STARLING_SWARM" "$STARLING_LABELS" "$STARLING_LABEL_ARM_KIND" "$NAME" "$RATE" ` +
	`"$ONE" "$TWO" "${EMPTY-unset}" "$go" "${PASSWORD-unset}" >"$STARLING_DATA/seen"; grep "" "$STARLING_SETTINGS" >"$STARLING_DATA/file"; `

// filesWith returns the files below root that contain text, except for the program's own files.
func filesWith(t *testing.T, root, text string) (all []string) {
	require.NoError(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || strings.Contains(path, "/app/data/") {
			return err
		}
		data, err := os.ReadFile(path)
		if bytes.Contains(data, []byte(text)) {
			all = append(all, path)
		}
		return err
	}))
	return all
}

// receivesConfig checks that the program of a driver gets its identity and values, also after a restart
// of the node, and that its secret stays private.
func receivesConfig(t *testing.T, r robot, open func(robot) (Driver, error)) {
	t.Setenv("STARLING_LABEL_STALE", "the node's")
	r.t, r.root = t, t.TempDir()
	driver := func() Driver {
		d, err := open(r)
		require.NoError(t, err)
		_, err = d.Find(bounded(t))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, d.Stop(context.Background())) })
		return d
	}
	d := driver()
	require.NoError(t, os.MkdirAll(filepath.Join(r.root, "app", "data"), 0o755))
	p := r.write(update.A, `[ -z "$STARLING_LABEL_STALE" ] || exit; `+dumpConfig+ready)
	if r.composed {
		path := filepath.Join(d.SlotDir(update.A), "compose.yaml")
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		text = bytes.Replace(text, []byte(`RATE: "${RATE}"`), []byte(`NAME: "${NAME}", RATE: "0", URL: "ntrip://${PASSWORD}@base"`), 1)
		require.NoError(t, os.WriteFile(path, append(text, "x-starling: {format: 1}\n"...), 0o644))
	}
	r.writeSettings(update.A, manifest.Settings{Env: map[string]string{"NAME": "/${STARLING_ROBOT}/$STARLING_LABEL_SITE$STARLING_LABEL_NONE", "RATE": "1"}})
	values := map[string]string{"RATE": "2", "ONE": oneLine, "TWO": twoLines, "EMPTY": "", "go": "on", "PASSWORD": password}
	check := func(secret string) {
		t.Helper()
		r.up()
		seen, err := os.ReadFile(filepath.Join(r.root, "app", "data", "seen"))
		require.NoError(t, err)
		require.Equal(t, []string{"r07", "yard", `arm.kind="a, b",site=north`, "a, b", "/r07/north", "2", oneLine, twoLines, "", "on", secret, ""}, strings.Split(string(seen), "|"))
		data, err := os.ReadFile(filepath.Join(r.root, "app", "data", "file"))
		require.NoError(t, err)
		var file robotenv.Settings
		require.NoError(t, json.Unmarshal(data, &file))
		require.Equal(t, "/r07/north", file.Variables["NAME"])
		delete(file.Variables, "NAME")
		require.Equal(t, robotenv.Settings{Robot: "r07", Swarm: "yard", Labels: r07(nil).Labels, Variables: values}, file)
	}

	p.Config = r07(values, "PASSWORD")
	require.NoError(t, d.Install(bounded(t), p))
	require.NoError(t, d.Activate(bounded(t), p, false))
	check(password)
	d, p.Config = driver(), nil
	require.NoError(t, d.Start(bounded(t), p))
	check(password)

	copies := filesWith(t, r.root, "pw-7f3a")
	require.NotEmpty(t, copies)
	for _, path := range copies {
		file, err := os.Stat(path)
		require.NoError(t, err)
		dir, err := os.Stat(filepath.Dir(path))
		require.NoError(t, err)
		require.True(t, file.Mode()&0o077 == 0 || dir.Mode()&0o077 == 0, "other users can read %s", path)
		require.NotRegexp(t, `/app/(a/|log)`, path)
	}
	if r.service != nil {
		shown, err := unit.Systemctl(bounded(t), "show", "*-app-*")
		require.NoError(t, err)
		require.Contains(t, string(shown), "ExecStart=")
		require.NotContains(t, string(shown), "pw-7f3a")
	}

	delete(values, "PASSWORD")
	d, p.Config = driver(), r07(values)
	require.NoError(t, d.Start(bounded(t), p))
	check("unset")
	require.Empty(t, filesWith(t, r.root, "pw-7f3a"))
}

func TestProgramReceivesConfig(t *testing.T) {
	t.Run("process", func(t *testing.T) { receivesConfig(t, robot{}, dirSlot) })
	t.Run("exec", func(t *testing.T) { receivesConfig(t, robot{}, scriptDriver) })
	t.Run("data", func(t *testing.T) {
		receivesConfig(t, robot{}, func(r robot) (Driver, error) {
			return NewData(DataConfig{Root: r.root, Component: "app", Reload: []string{"sh", "-c", "STARLING_DATA=data; " + dumpConfig + "echo 0 >data/up"}})
		})
	})
}

func TestSystemdReceivesConfig(t *testing.T) {
	needSystemd(t)
	r := robot{service: map[string]string{}}
	t.Run("service", func(t *testing.T) { receivesConfig(t, r, dirSlot) })
	t.Run("unit", func(t *testing.T) { receivesConfig(t, r, unitDriver) })
}

func TestContainerReceivesConfig(t *testing.T) {
	for engine, need := range map[string]func(*testing.T){"podman": needEngine, "docker": needDocker} {
		t.Run(engine, func(t *testing.T) {
			need(t)
			receivesConfig(t, robot{engine: engine, contained: true}, dirSlot)
		})
		t.Run(engine+"-compose", func(t *testing.T) {
			need(t)
			r := robot{t: t, root: t.TempDir(), engine: engine, composed: true}
			if !r.driver().Capabilities().Compose {
				t.Skip("needs a compose tool")
			}
			receivesConfig(t, r, dirSlot)
		})
	}
}

func TestRobotOverridesValuesAndProbesGetThem(t *testing.T) {
	r := robot{t: t, root: t.TempDir(), own: manifest.Settings{Env: map[string]string{"C": "robot"}}}
	const check = `[ "$A $B $C $STARLING_ROBOT" = "release fleet robot r07" ] && grep -q '"C": "robot"' "$STARLING_SETTINGS"`
	p := r.write(update.A, check+" || exit; "+ready)
	release := map[string]string{"A": "release", "B": "release", "C": "release"}
	r.writeSettings(update.A, manifest.Settings{Env: release, Probes: []manifest.Probe{{Name: "env", Exec: []string{"sh", "-c", check}}}})
	p.Config = r07(map[string]string{"B": "fleet", "C": "fleet"})
	require.NoError(t, r.driver().Activate(bounded(t), p, false))

	next := r.driver()
	_, err := next.Find(bounded(t))
	require.NoError(t, err)
	require.NoError(t, next.Watches()[0].Prober.Probe(bounded(t)))
	r.up()
	require.Equal(t, "fleet\n", r.read(next, update.A, manifest.Source{Exec: []string{"sh", "-c", "echo $B"}}))

	ofRelease, ofRobot, err := Configurable(next).Variables(update.A)
	require.NoError(t, err)
	require.Equal(t, []map[string]string{release, r.own.Env}, []map[string]string{ofRelease, ofRobot})
	require.Empty(t, Unexpanded("$STARLING_ROBOT ${STARLING_SWARM} $STARLING_LABELS $STARLING_LABEL_SITE $STARLING_SETTINGS"))
	require.Equal(t, "$STARLING_NAME", Unexpanded("$STARLING_NAME"))
}

func TestSettingsFileBelongsToTheProgramsUser(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can run a program as another user")
	}
	root, err := os.MkdirTemp("/tmp", "starling-user") // accessible to all users
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(root)) })
	require.NoError(t, os.Chmod(root, 0o755))
	r := robot{t: t, root: root, own: manifest.Settings{User: "nobody"}}
	d, p := r.driver(), r.write(update.A, `grep -q pw- "$STARLING_SETTINGS" || exit; `+ready)
	p.Config = r07(map[string]string{"PASSWORD": password}, "PASSWORD")
	require.NoError(t, d.Activate(bounded(t), p, false))
	r.up()
	info, err := os.Stat(d.config.Last().File)
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o400), info.Mode())
	require.EqualValues(t, 65534, info.Sys().(*syscall.Stat_t).Uid)
}

// A program gets its variables even if the files cannot be written. It never gets an outdated file.
func TestConfigOnAnUnwritableDisk(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d, p := r.driver(), r.write(update.A, `echo "$RATE $STARLING_SETTINGS" >"$STARLING_DATA/seen"; `+ready)
	folder, spare := filepath.Join(d.dir, robotenv.Folder), t.TempDir()
	start := func(rate string) string {
		if p.Config = nil; rate != "" {
			p.Config = r07(map[string]string{"RATE": rate})
		}
		require.NoError(t, d.Start(bounded(t), p))
		r.up()
		seen, err := os.ReadFile(filepath.Join(d.cfg.Data, "seen"))
		require.NoError(t, err)
		return strings.TrimSpace(string(seen))
	}
	require.NoError(t, os.WriteFile(folder, nil, 0o600))
	require.Equal(t, "1", start("1"))
	for _, rate := range []string{"2", ""} {
		d.config.Store = robotenv.Open(d.dir, spare, slog.New(slog.DiscardHandler))
		require.Equal(t, "2 "+spare+"/settings.json", start(rate))
	}
	require.NoError(t, os.Remove(folder))
	require.Equal(t, "3 "+folder+"/settings.json", start("3"))
	require.Empty(t, filesWith(t, spare, "RATE"))
}

// The secret is placed so that the text would be cut in the middle of it.
func TestSecretsAreReplacedInExitsAndFailures(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, strings.Repeat(".", 190)+password, http.StatusTeapot)
	}))
	defer server.Close()
	var log bytes.Buffer
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	d.log = slog.New(slog.NewTextHandler(&log, nil))
	stop := r.run(d)
	config := r07(map[string]string{"PASSWORD": password}, "PASSWORD")
	long := strings.Repeat(".", 985)
	p := r.write(update.A, `echo "`+long+`$PASSWORD and more"; exit 3`)
	p.Config = config
	require.NoError(t, d.Activate(bounded(t), p, false))
	require.Contains(t, next(t, d.Exited()).Said, ".[redacted]")
	stop()
	require.Contains(t, log.String(), "[redacted]")
	require.NotContains(t, log.String(), "pw-")

	p = r.write(update.A, `echo "`+long[:50]+`$PASSWORD" >"$STARLING_DATA/state"; `+ready)
	require.NoError(t, d.Start(bounded(t), p))
	r.up()
	for _, check := range []manifest.Probe{
		{Exec: []string{"sh", "-c", `echo "$PASSWORD" >&2; exit 1`}}, {HTTP: server.URL}, {File: "state", Contains: "ok"},
	} {
		check.Name, check.FailAfter = "x", 1
		r.writeSettings(update.A, manifest.Settings{Probes: []manifest.Probe{check}})
		probes, err := NewProbes(nil)
		require.NoError(t, err)
		probes.Also(d)
		ctx, cancel := context.WithCancel(bounded(t))
		done := make(chan error, 1)
		go func() { done <- probes.Run(ctx) }()
		reason := next(t, probes.Results()).Reason
		cancel()
		require.NoError(t, <-done)
		require.Contains(t, reason, "[redacted]")
		require.NotContains(t, reason, "pw-")
	}

	script, err := NewScript(ScriptConfig{Path: writeExecutable(t, filepath.Join(r.root, "drive"), `echo "no $PASSWORD" >&2; exit 1`), Root: t.TempDir(), Component: "app"})
	require.NoError(t, err)
	require.EqualError(t, script.Install(bounded(t), Payload{Config: config}), "drive install: exit status 1: no [redacted]")
}

func TestSecretsStayOffTheEnginesCommandLine(t *testing.T) {
	h := newFakeHost(t, "podman", "podman-compose")
	h.d.config.robot = map[string]string{"RATE": "3"}
	config := r07(map[string]string{"PASSWORD": password, "RATE": "2"}, "PASSWORD")
	for _, slot := range []update.Slot{update.A, update.B} {
		p := h.release(slot, "nav: {IMAGE, environment: {URL: 'ntrip://${PASSWORD}@base'}}")
		p.Config = config
		require.Contains(t, h.update(p), "/settings.env --env=RATE --env=STARLING_ROBOT ")
	}
	require.Empty(t, h.calls(".*pw-7f3a"))
	require.Len(t, filesWith(t, h.root, "URL=ntrip://pw-7f3a"), 2)

	p := h.release(update.A, "nav: {IMAGE, tty: '${PASSWORD}'}")
	require.ErrorContains(t, h.d.Install(bounded(t), p), `expected true or false, not "[redacted]"`)

	p.Slot, p.Config = update.B, r07(nil)
	require.NoError(t, h.d.Start(bounded(t), p))
	h.up()
	require.Empty(t, filesWith(t, h.root, "pw-7f3a"), "also in the other slot's rendered files")
}

func TestSettingsDoNotConfigureTheComposeTool(t *testing.T) {
	values := map[string]string{"TMPDIR": "/in-container", "PATH": "/in-container", "DOCKER_HOST": "in-container", "COMPOSE_PROJECT_NAME": "in-container"}
	for _, programs := range [][]string{{"docker"}, {"podman", "podman-compose"}} {
		h := newFakeHost(t, programs...)
		writeExecutable(t, filepath.Join(h.bin, programs[len(programs)-1]), `export -p >>"${0%/*}/environment"`+"\n"+fakeEngine)
		p := h.release(update.A, "nav: {IMAGE, working_dir: '${TMPDIR}'}")
		h.writeSettings(update.A, manifest.Settings{Probes: []manifest.Probe{{Name: "engine", Exec: []string{"/bin/true"}}}})
		p.Config = r07(values)
		h.update(p)
		require.Len(t, filesWith(t, h.root, `"working_dir": "/in-container"`), 1)
		require.NotContains(t, h.d.Watches()[0].Prober.(ExecProbe).Env, "DOCKER_HOST=in-container")

		old := h.release(update.B, "old: {IMAGE}") // as an older Starling has built it
		require.NoError(t, os.WriteFile(filepath.Join(h.d.SlotDir(update.B), "compose.yaml"), []byte("services: {old: {image: nav}}"), 0o644))
		old.Config = r07(map[string]string{"TMPDIR": "/in-container", "MAP": "hall2"})
		h.update(old)

		seen, err := os.ReadFile(filepath.Join(h.bin, "environment"))
		require.NoError(t, err)
		require.NotRegexp(t, ` (TMPDIR|PATH|DOCKER_HOST|COMPOSE_PROJECT_NAME)=.*in-container`, string(seen))
		require.Regexp(t, ` MAP=.hall2`, string(seen))
		if programs[0] == "docker" {
			require.Regexp(t, ` STARLING_VALUE_PATH=./in-container`, string(seen))
		}
	}
}

func TestReloadErrorContainsNoSecret(t *testing.T) {
	d, err := NewData(DataConfig{Root: t.TempDir(), Component: "maps", Reload: []string{"sh", "-c", `echo "no $PASSWORD" >&2; exit 1`}})
	require.NoError(t, err)
	p := Payload{Slot: update.A, Config: r07(map[string]string{"PASSWORD": password}, "PASSWORD")}
	require.EqualError(t, d.Activate(bounded(t), p, false), "reload sh: exit status 1: no [redacted]")
}
