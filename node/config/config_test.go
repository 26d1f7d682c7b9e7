package config

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMinimalFileGetsDefaults(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "robot.yaml")
	require.NoError(t, os.WriteFile(file, []byte(`dir: state
join: invite.json
components:
  app: {probes: [{name: nav, exec: [./check], every: 500ms}]}
`), 0o600))
	c, err := Load(file, []string{"STARLING_LISTEN_GOSSIP=127.0.0.1:0", "STARLING_TRANSFER_MAX_RATE_UP=2MiB", "STARLING_BASE=true", "PATH=/bin"})
	require.NoError(t, err)
	require.Equal(t, filepath.Join(dir, "state"), c.Dir)
	require.Equal(t, "127.0.0.1:0", c.Listen.Gossip)
	require.Equal(t, ":7947", c.Listen.Bulk)
	require.Equal(t, Bytes(2<<20), c.Transfer.MaxRate.Up)
	require.True(t, c.Base)
	app := c.Components["app"]
	require.Equal(t, "dirslot", app.Driver)
	require.Equal(t, filepath.Join(dir, "state", "slots", "app"), app.Dir)
	require.Equal(t, 500*time.Millisecond, app.Probes[0].Every)
	require.Equal(t, 3, app.Probes[0].FailAfter)
}

// "starlingd --config robot.yaml" runs in the file's directory, but programs, probes and scripts
// run elsewhere.
func TestPathsBecomeAbsolute(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	t.Chdir(dir)
	require.NoError(t, os.WriteFile("robot.yaml", []byte("dir: state\ncomponents: {app: {hooks: hooks}, arm: {driver: exec, script: arm.sh}}\n"), 0o600))
	c, err := Load("robot.yaml", nil)
	require.NoError(t, err)
	require.Equal(t, filepath.Join(dir, "state", "slots", "app"), c.Components["app"].Dir)
	require.Equal(t, filepath.Join(dir, "hooks"), c.Components["app"].Hooks)
	require.Equal(t, filepath.Join(dir, "arm.sh"), c.Components["arm"].Script)
}

// "starling join --dir D" keeps the state in D/node, and starlingd with "dir: D" must use the same
// state.
func TestDirFindsTheStateOfAJoinedRobot(t *testing.T) {
	for name, c := range map[string]struct {
		joined []string
		want   string
	}{
		"not joined":       {nil, "d"},
		"by starling join": {[]string{"d/node"}, "d/node"},
		"by starlingd":     {[]string{"d"}, "d"},
		"by both":          {[]string{"d", "d/node"}, "d"},
	} {
		t.Run(name, func(t *testing.T) {
			base := t.TempDir()
			for _, dir := range c.joined {
				require.NoError(t, os.MkdirAll(filepath.Join(base, dir), 0o700))
				require.NoError(t, os.WriteFile(filepath.Join(base, dir, "membership"), nil, 0o600))
			}
			file := filepath.Join(base, "robot.yaml")
			require.NoError(t, os.WriteFile(file, []byte("dir: d\n"), 0o600))
			got, err := Load(file, nil)
			require.NoError(t, err)
			require.Equal(t, filepath.Join(base, c.want), got.Dir)
			require.Equal(t, filepath.Join(base, c.want, "api.sock"), got.API)
			require.Equal(t, filepath.Join(base, c.want, "slots", "app"), got.Components["app"].Dir)
		})
	}
}

func TestUnknownKeyShowsLineAndColumn(t *testing.T) {
	_, err := Parse([]byte("dir: x\nlisten:\n  gosip: \":1\"\n"))
	require.ErrorIs(t, err, ErrConfig)
	require.ErrorContains(t, err, "3:3:")
	require.ErrorContains(t, err, "gosip")
	require.ErrorContains(t, err, "^")
}

func TestFaultsAreReportedTogether(t *testing.T) {
	c := &Config{Profile: "moon", Components: map[string]Component{"app": {Driver: "exec", Gate: Gate{Mode: "ajar"}, Probes: []Probe{{Name: "x"}}}}}
	c.resolve(".")
	c.Listen.Bulk = "7947"
	err := c.Validate()
	for _, want := range []string{`"dir" is missing`, "profile", "listen.bulk", `requires the key "script"`, "gate.mode", "probe 1"} {
		require.ErrorContains(t, err, want)
	}
}

func TestTransfer(t *testing.T) {
	c, err := Parse([]byte("dir: x\ntransfer: {interfaces: [wlan0], max_rate: {up: 200KiB, down: 1MiB, peer: 50KiB}, only_when: [charging, still, idle]}\ncomponents: {app: {gate: {mode: hold}}}\n"))
	require.NoError(t, err)
	c.resolve(".")
	require.NoError(t, c.Validate())
	require.Equal(t, Transfer{MaxRate: MaxRate{200 << 10, 1 << 20, 50 << 10, 0}, Interfaces: []string{"wlan0"}, OnlyWhen: []string{"charging", "still", "idle"}}, c.Transfer)

	c.Components["app"] = Component{Driver: "dirslot"}
	c.Transfer.OnlyWhen = append(c.Transfer.OnlyWhen, "flying")
	c.Transfer.Interfaces = []string{""}
	err = c.Validate()
	for _, want := range []string{"no component has an update lock", `"flying": expected charging, still or idle`, "a name is empty"} {
		require.ErrorContains(t, err, want)
	}
	_, err = Parse([]byte("dir: x\nupload: 2MiB\n"))
	require.ErrorContains(t, err, "upload")
}

func TestCongestionControl(t *testing.T) {
	load := func(value string, env ...string) (*Config, error) {
		file := filepath.Join(t.TempDir(), "robot.yaml")
		require.NoError(t, os.WriteFile(file, []byte("dir: x\ntransfer:\n  congestion_control: "+value+"\n"), 0o600))
		return Load(file, env)
	}
	for value, want := range map[string]string{"": "", "auto": "auto", "system": "system", "cubic": "cubic", "BBR": "bbr", "bbr3": "bbr3", `" Reno "`: "reno"} {
		c, err := load(value)
		require.NoError(t, err, value)
		require.Equal(t, want, c.Transfer.CongestionControl)
	}
	c, err := load("auto", "STARLING_TRANSFER_CONGESTION_CONTROL=cubic")
	require.NoError(t, err)
	require.Equal(t, "cubic", c.Transfer.CongestionControl)

	for value, want := range map[string]string{
		"cubik":     "did you mean cubic?",
		"tcp_bbr":   "did you mean bbr?",
		"off":       `transfer.congestion_control "off": expected auto, system, or a Linux algorithm`,
		"bbr cubic": "expected auto, system",
	} {
		_, err := load(value)
		require.ErrorIs(t, err, ErrConfig, value)
		require.ErrorContains(t, err, want)
	}
}

func TestBytesParseUnits(t *testing.T) {
	for in, want := range map[string]Bytes{"0": 0, "12": 12, "64MiB": 64 << 20, "2 MB": 2e6, "3GiB": 3 << 30, "7B": 7} {
		var b Bytes
		require.NoError(t, b.UnmarshalText([]byte(in)), in)
		require.Equal(t, want, b, in)
	}
	for _, in := range []string{"", "-1", "MiB", "99999999999GiB", "ten"} {
		var b Bytes
		require.Error(t, b.UnmarshalText([]byte(in)), in)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("dir: x\ncomponents: {app: {grace: 3s}}\n"))
	f.Add([]byte("? [a"))
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := Parse(data)
		if err != nil {
			require.Nil(t, c)
		}
	})
}

func TestFileIsReadInCommonEncodings(t *testing.T) {
	for name, text := range map[string]string{
		"Notepad": "\ufeffdir: /x\r\nname: r07\r\n", "a chat": "```yaml\ndir: /x\nname: r07\n```\n", "a web page": "dir:\u00a0/x\nname:\u00a0r07\n",
	} {
		c, err := Parse([]byte(text))
		require.NoError(t, err, name)
		require.Equal(t, Config{Dir: "/x", Name: "r07"}, *c, name)
		out, err := Set([]byte(text), "tractor", "name")
		require.NoError(t, err, name)
		c, err = Parse(out)
		require.NoError(t, err, name)
		require.Equal(t, Config{Dir: "/x", Name: "tractor"}, *c, name)
	}
}
