package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Load accepts each of these files, so that an installed program still runs. Check must not.
func TestCheckRejectsWhatCannotWorkOnThisMachine(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "robot.yaml")
	missingUnit := "cannot start no-such.service, because this machine does not use systemd"
	if exists(systemdRuns) {
		missingUnit = "systemd cannot load no-such.service"
	}
	for yaml, want := range map[string]string{
		`listen: {gossip: ":70000"}`:          `listen.gossip: invalid port "70000"`,
		`listen: {bulk: "127.0.0.1:7946"}`:    "port 7946 is also used by listen.gossip",
		`prometheus: {listen: ":7948"}`:       "port 7948 is also used by listen.control",
		`listen: {control: "192.0.2.1:7948"}`: "cannot listen on 192.0.2.1",
		`advertise: "10.0.0.7:7946"`:          "without a port",
		`transfer: {interfaces: [wlan99]}`:    "no interface wlan99",
		"api: " + strings.Repeat("x", 104):    "set a shorter path",
		`api: robot.yaml`:                     "a file blocks that path",
		`components: {a: {}, b: {}, c: {}, d: {}, e: {}, f: {}, g: {}, h: {}, i: {}}`:                          "9 components, but a swarm supports at most 8",
		`alerts: {webhook: "http://127.0.0.1:80800/x"}`:                                                        "invalid port 80800",
		`listen: {bulk: "127.0.0.1:"}`:                                                                         `listen.bulk: invalid port ""`,
		`components: {app: {probes: [{name: p, file: f, timeout: 5us}]}}`:                                      "expected at least 1ms",
		`api_group: no-such-group`:                                                                             "groupadd",
		`reserve: 900TiB`:                                                                                      "reserves the whole disk",
		`measure: {sources: [{name: a, exec: [no-such-program]}]}`:                                             "measure.sources.0.exec: cannot run",
		`components: {app: {dir: robot.yaml/slots}}`:                                                           "is a file",
		`components: {app: {user: no-such-user}}`:                                                              "useradd",
		`components: {app: {groups: [no-such-group]}}`:                                                         "groupadd",
		`components: {app: {unit: no-such.service}}`:                                                           "components.app.unit: " + missingUnit,
		`components: {app: {unit: a.service, run: [nav]}}`:                                                     "components.app.run: this key has no effect",
		`components: {app: {script: /bin/sh}}`:                                                                 "components.app.script: this key has no effect",
		`components: {app: {driver: exec, script: robot.yaml}}`:                                                "components.app.script: cannot run",
		`components: {app: {driver: data, reload: [/no/such]}}`:                                                "components.app.reload: cannot run",
		`components: {app: {driver: data, stop_signal: int}}`:                                                  "components.app.stop_signal: this key has no effect",
		`components: {app: {container: {engine: no-such-program}}}`:                                            "components.app.container.engine: cannot run",
		`components: {app: {probes: [{name: p, file: ~/ready}]}}`:                                              "~ is not expanded",
		`components: {app: {probes: [{name: p, file: $HOME/ready}]}}`:                                          "$HOME is not expanded",
		`components: {app: {run: ["sh run"]}}`:                                                                 "use [sh, run]",
		`components: {app: {run: ["./run --fast"]}}`:                                                           "use [./run, --fast]",
		`components: {app: {service: {nice: "5"}}}`:                                                            "invalid systemd property",
		`components: {a: {driver: exec, script: /bin/sh, dir: x}, b: {driver: exec, script: /bin/sh, dir: x}}`: "component a uses this directory too",
	} {
		require.NoError(t, os.WriteFile(file, []byte("dir: state\n"+yaml+"\n"), 0o600))
		_, _, err := CheckRunnable(file, nil)
		require.NoError(t, err, "a self-update must still succeed: %s", yaml)
		_, _, err = Check(file, nil)
		require.ErrorIs(t, err, ErrConfig, yaml)
		require.ErrorContains(t, err, want, yaml)
	}
}

func TestCheckAcceptsSpacesAndVariablesThatWork(t *testing.T) {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	const yaml = `components: {app: {run: ["./my program"], probes: [{name: p, file: "${STARLING_DATA}/beat"}]}}`
	require.NoError(t, os.WriteFile(file, []byte("dir: state\n"+yaml+"\n"), 0o600))
	_, _, err := Check(file, nil)
	require.NoError(t, err)
}

func TestCheckWarns(t *testing.T) {
	const six = "components: {a: {}, b: {}, c: {}, d: {}, e: {}, f: {}"
	for yaml, want := range map[string]string{
		six + "}":                       "",
		six + ", g: {}}":                "you cannot use both",
		"window: 22:00-05:00 Etc/GMT+2": "means UTC-2",
	} {
		_, notes, err := Check(configFile(t, "dir: state\n"+yaml+"\n"), nil)
		require.NoError(t, err)
		require.Contains(t, strings.Join(notes, "\n"), want)
		require.Equal(t, want == "", len(notes) == 0, notes)
	}
}

func TestStopSignalSpellings(t *testing.T) {
	for _, name := range []string{"SIGINT", "INT", "sigint"} {
		s, err := ParseRelease("release.yaml", []byte("stop_signal: "+name))
		require.NoError(t, err)
		require.Equal(t, "SIGINT", s.StopSignal)
	}
	_, err := ParseRelease("release.yaml", []byte("stop_signal: SIGSTOP"))
	require.ErrorContains(t, err, "expected one of SIGTERM, SIGINT")
}
