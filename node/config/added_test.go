package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func loadComponents(t *testing.T, components string) *Config {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	require.NoError(t, os.WriteFile(file, []byte("dir: /var/lib/starling\ncomponents:\n"+components), 0o600))
	c, err := Load(file, nil)
	require.NoError(t, err)
	return c
}

func TestAddedProgramHasTheRestrictionsButNotTheSecretsOfApp(t *testing.T) {
	c := loadComponents(t, `
  aaa: {}
  app:
    user: robot
    groups: [video]
    devices: []
    limits: {memory: 1GiB}
    run: [nav]
    env: {TOKEN: secret}
    hooks: /etc/hooks
    service: {ProtectSystem: strict, ExecPaths: /usr, ExecStartPre: /bin/arm, Environment: TOKEN=secret, LoadCredential: "key:/etc/key"}
    container: {engine: podman, options: [-e, TOKEN=secret, --read-only, --env=A=b, -p8080:80, --cap-drop, ALL, --publish, "1:1"]}
`)
	added, mayRun := c.Added("gripper")
	require.True(t, mayRun)
	require.Equal(t, Component{
		Driver: "dirslot", Dir: "/var/lib/starling/slots/gripper", Grace: defaultGrace, defaultGrace: true,
		User: "robot", Groups: []string{"video"}, Devices: []string{}, Limits: Limits{Memory: 1 << 30},
		Service:   map[string]string{"ProtectSystem": "strict", "ExecPaths": "/usr"},
		Container: Container{Engine: "podman", Options: []string{"--read-only", "--cap-drop", "ALL"}},
	}, added)
}

func TestAddedProgramNeedsAProgramThatTheNodeStarts(t *testing.T) {
	_, mayRun := loadComponents(t, "  app: {unit: nav.service}\n  maps: {driver: data}\n  os: {driver: exec, script: /bin/true}\n").Added("gripper")
	require.False(t, mayRun)

	added, mayRun := loadComponents(t, "  app: {unit: nav.service}\n  lidar: {user: lidar}\n").Added("gripper")
	require.True(t, mayRun)
	require.Equal(t, "lidar", added.User)
}
