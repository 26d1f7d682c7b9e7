package setup

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/config"
)

// The script passes the program the same arguments as systemd would.
func TestAdoptedScriptPassesTheUnitsArguments(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "field maps")
	require.NoError(t, os.Mkdir(dir, 0o755))
	show := filepath.Join(dir, "it's nav")
	require.NoError(t, os.WriteFile(show, []byte("#!/bin/sh\npwd\nfor w; do echo \"<$w>\"; done\n"), 0o755))
	env := []string{"SPEED=3", "NAME=field cart", "EXTRA=--one  --two *"}
	for _, c := range []struct{ prefix, word, want string }{
		{"", "--speed", "<--speed>"},
		{"", "", "<>"},
		{"", "two words", "<two words>"},
		{"", "it's; `no` \"shell\" \\ * ~ # & $(no)", "<it's; `no` \"shell\" \\ * ~ # & $(no)>"},
		{"", "${NAME}", "<field cart>"},
		{"", "--name=${NAME}/${SPEED}'", "<--name=field cart/3'>"},
		{"", "${NONE}", "<>"},
		{"", "$EXTRA", "<--one>\n<--two>\n<*>"},
		{"", "$NONE", ""},
		{"", "a$SPEED", "<a$SPEED>"},
		{"", "$$SPEED costs 5$$", "<$SPEED costs 5$>"},
		{":", "${NAME}", "<${NAME}>"},
	} {
		p := &adoptedUnit{unit: "nav.service", dir: dir, prefix: c.prefix, path: show, argv: []string{show, c.word}}
		cmd := exec.Command("/bin/sh")
		cmd.Stdin, cmd.Env, cmd.Dir = strings.NewReader(p.script()), env, "/"
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, p.script())
		require.Equal(t, strings.TrimSpace(dir+"\n"+c.want), strings.TrimSpace(string(out)), p.script())
	}
}

func TestAdoptedScriptUsesTheUnitsWorkingDirectory(t *testing.T) {
	home := t.TempDir()
	for dir, want := range map[string]string{"": "/", "~": home, home: home, "!" + home: home, "!/not/there": "/", "/not/there": ""} {
		p := &adoptedUnit{unit: "nav.service", dir: dir, path: "/bin/pwd", argv: []string{"/bin/pwd"}}
		cmd := exec.Command("/bin/sh")
		cmd.Stdin, cmd.Env, cmd.Dir = strings.NewReader(p.script()), []string{"HOME=" + home}, "/usr"
		out, _ := cmd.Output() // the script fails if the directory is missing
		require.Equal(t, want, strings.TrimSpace(string(out)), dir)
	}
}

func TestCheckAdoptableGivesTheCause(t *testing.T) {
	good := map[string]string{"LoadState": "loaded", "ActiveState": "active", "Type": "simple", "FragmentPath": "/etc/systemd/system/nav.service"}
	require.NoError(t, checkAdoptable("nav.service", good))
	for change, want := range map[string]string{
		"LoadState=not-found":   "unit nav.service not found on this machine; next: systemctl list-units --type=service",
		"LoadState=masked":      "nav.service is masked and cannot be started; next: sudo systemctl unmask nav.service && sudo systemctl start nav.service",
		"LoadState=bad-setting": "systemd cannot read nav.service",
		"Type=oneshot":          "nav.service: it runs once and exits",
		"ActiveState=inactive":  "nav.service: it is inactive",
		"RootDirectory=/srv":    "nav.service: it has its own root directory",
		"FragmentPath=/run/systemd/transient/nav.service": "nav.service: it is a transient or generated unit",
	} {
		p := ParseProperties(change)
		for k, v := range good {
			if _, ok := p[k]; !ok {
				p[k] = v
			}
		}
		require.ErrorContains(t, checkAdoptable("nav.service", p), want)
	}
}

func TestDetectionOfUnitsThatMayDriveARobot(t *testing.T) {
	const own, system = "FragmentPath=/etc/systemd/system/nav.service\n", "FragmentPath=/lib/systemd/system/nav.service\n"
	for text, want := range map[string]bool{
		own + "ExecStart={ path=/usr/bin/python3 ; argv[]=/usr/bin/python3 nav.py ; }\nActiveState=active":      true,
		system + "ExecStart={ path=/opt/nav/nav ; argv[]=/opt/nav/nav ; }\nActiveState=active":                  true,
		own + "ExecStart={ path=/opt/nav/nav ; }\nActiveState=inactive\nUnitFileState=enabled":                  true, // starts on the next boot
		own + "ExecStart={ path=/opt/nav/nav ; }\nActiveState=inactive\nUnitFileState=disabled":                 false,
		own + "ExecStart={ path=/opt/nav/calibrate ; }\nActiveState=active\nType=oneshot":                       false,
		system + "ExecStart={ path=/usr/sbin/sshd ; argv[]=/usr/sbin/sshd -D ; }\nActiveState=active":           false,
		system + "ExecStart={ path=/lib/systemd/systemd-journald ; }\nActiveState=active\nUnitFileState=static": false,
	} {
		require.Equal(t, want, mayDrive(ParseProperties(text)), text)
	}
}

func TestSystemdReadsTheDropIn(t *testing.T) {
	tool, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	current := filepath.Join(t.TempDir(), "at %h", "current")
	require.NoError(t, os.MkdirAll(current, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(current, "run"), []byte("#!/bin/sh\n"), 0o755))
	unit := filepath.Join(t.TempDir(), "nav.service")
	p := &adoptedUnit{unit: "nav.service", prefix: "-"}
	require.NoError(t, os.WriteFile(unit, []byte("[Service]\nExecStart=/bin/false --old\n"+p.dropIn(current)), 0o644))
	out, err := exec.CommandContext(t.Context(), tool, "verify", "--man=no", unit).CombinedOutput()
	require.NoError(t, err, string(out))
	require.Empty(t, string(out))
}

func TestSuspendAndResumeInstalls(t *testing.T) {
	for name, text := range map[string]string{
		"new": "dir: /d\n", "a person's base": "dir: /d\nbase: true # why\n", "not base": "base: false\ndir: /d\n", "a component": "dir: /d\ncomponents:\n  app:\n    min_healthy: 5s\n",
	} {
		file := filepath.Join(t.TempDir(), "robot.yaml")
		read := func() string {
			data, err := os.ReadFile(file)
			require.NoError(t, err)
			return string(data)
		}
		require.NoError(t, os.WriteFile(file, []byte(text), 0o640), name)
		require.NoError(t, suspendInstalls(file), name)
		require.Contains(t, read(), "base: true", name)
		once := read()
		require.NoError(t, suspendInstalls(file), name)
		require.Equal(t, once, read(), name)
		require.NoError(t, resumeInstalls(file, "app", "nav.service"), name)
		require.NotContains(t, read(), "base: true", name)
		require.Contains(t, read(), "unit: nav.service", name)
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o640), info.Mode().Perm(), name)
	}
}

func TestHoldingANodeKeepsTheOtherSettings(t *testing.T) {
	for _, text := range []string{
		"---\ndir: x\nname: a\nprofile: mesh\n",
		"---\ndir: x\nName: a\nprofile: 'mesh'\n...\n",
		"{dir: x, name: a, profile: mesh}",
	} {
		file := filepath.Join(t.TempDir(), swarmdir.RobotFile)
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		require.NoError(t, suspendInstalls(file))
		c, _, err := config.Check(file, nil)
		require.NoError(t, err, text)
		require.True(t, c.Base)
	}
}
