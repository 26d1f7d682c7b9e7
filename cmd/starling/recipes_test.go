package main_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// These tests check the examples and commands for tools that "go test" does not run.

func recipe(t *testing.T, path string) string {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

// Ansible writes the arguments of a task to the system log of the managed machine.
func TestRecipeForAnsibleDoesNotLogTheInvite(t *testing.T) {
	var plays []struct{ Tasks []map[string]any }
	require.NoError(t, yaml.Unmarshal([]byte(recipe(t, "../package/examples/ansible.yaml")), &plays))
	var noLog []any
	for _, task := range plays[0].Tasks {
		text, err := yaml.Marshal(task)
		require.NoError(t, err)
		if strings.Contains(string(text), "invite") {
			noLog = append(noLog, task["no_log"])
		}
	}
	require.Equal(t, []any{true}, noLog)
}

func TestRecipeForGitHubShipsEveryTag(t *testing.T) {
	var workflow struct{ Concurrency map[string]any }
	require.NoError(t, yaml.Unmarshal([]byte(recipe(t, "examples/ci/ship.yml")), &workflow))
	require.Subset(t, workflow.Concurrency, map[string]any{"cancel-in-progress": false, "queue": "max"})
}

func TestRecipeForImagesRemovesBothMachineIDs(t *testing.T) {
	page := recipe(t, "../docs/guides/provisioning.md")
	for _, file := range []string{"/etc/machine-id", "/var/lib/dbus/machine-id"} {
		require.Regexp(t, `(?m)^    (rm|truncate) .* `+file+`$`, page)
	}
}

// apt installs nothing if one package is unknown, and Ubuntu 20.04 lacks wireguard-go.
func TestRecipeForWireGuardNeedsOnlyTheTools(t *testing.T) {
	require.Regexp(t, `(?m)^    sudo apt-get install (--\S+ )*wireguard-tools$`, recipe(t, "../docs/guides/sites.md"))
}
