package config

import (
	"flag"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/.ci/promise"
)

var update = flag.Bool("update", false, "add what is new to the lists in testdata/since")

// All released keys of robot.yaml are still accepted.
func TestKeys(t *testing.T) {
	promise.Check(t, *update, "keys", promise.Keys("yaml", "robot.yaml", Config{}))
}

// All released forms of the values are still accepted.
func TestReleasedFile(t *testing.T) {
	file := filepath.Join("testdata", "released", "robot.yaml")
	_, err := Load(file, nil)
	require.NoError(t, err)
}

// All released environment variables of the daemon are still accepted.
func TestVariables(t *testing.T) {
	var lines []string
	for _, key := range promise.Keys("yaml", "robot.yaml", Config{}) {
		path, _, _ := strings.Cut(strings.TrimPrefix(key, "robot.yaml ."), " ")
		name := EnvPrefix + strings.ToUpper(strings.ReplaceAll(path, ".", "_"))
		for _, value := range []string{"true", "1", "50%", "1s"} {
			var c Config
			if c.override([]string{name + "=" + value}) == nil && !reflect.DeepEqual(c, Config{}) {
				lines = append(lines, name)
				break
			}
		}
	}
	promise.Check(t, *update, "variables", lines)
}
