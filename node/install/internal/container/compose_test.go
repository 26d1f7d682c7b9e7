package container

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/probe"
)

// An ordinary release may contain an unrelated compose.yaml or manifest.json. It is still a
// program.
func TestUnrelatedComposeFileIsIgnored(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	}
	write("compose.yaml", "services: {}")
	write("images/manifest.json", "[]")
	write("manifest.json", `[{"Config":"a.json","RepoTags":["nav:1"],"Layers":["a.tar"]}]`)
	require.Empty(t, ComposeFile(dir))
	require.Nil(t, ImageIn(dir))
	write(manifest.ComposeImages+"/manifest.json", "[]")
	require.Equal(t, "compose.yaml", ComposeFile(dir))
}

func TestComposeWatchEvaluatesServiceStates(t *testing.T) {
	now := time.Now()
	watch := func() *composeWatch {
		return &composeWatch{services: []string{"cam", "nav"}, restarts: map[string]int{}, due: now.Add(time.Minute)}
	}
	output := func(states ...string) []serviceContainer {
		all := make([]serviceContainer, len(states))
		for i, state := range states {
			text := fmt.Sprintf(`{"Name":%[1]q,"Config":{"Labels":{"com.docker.compose.service":%[1]q}},"State":{%s}}`, watch().services[i], state)
			require.NoError(t, json.Unmarshal([]byte(text), &all[i]))
		}
		return all
	}
	const runs, crashed = `"Status":"running"`, `"Status":"exited","ExitCode":4`
	require.NoError(t, watch().evaluate(output(runs, `"Status":"exited","Health":{"Status":"starting"}`), now), "one has done its work")
	stopped := output(runs, `"Status":"exited"`)
	stopped[1].HostConfig.RestartPolicy.Name = "always"
	require.EqualError(t, watch().evaluate(stopped, now), "nav exited with status 0")
	w := watch()
	require.ErrorIs(t, w.evaluate(output(runs), now), outcome.ErrNotYet)
	require.EqualError(t, w.evaluate(output(runs), now.Add(time.Hour)), "nav has no container; see the log")
	require.EqualError(t, watch().evaluate(output(`"Status":"created"`, runs+`,"Healthcheck":{"Status":"unhealthy"}`), now), "nav is unhealthy", "who waits for it does not hide it")
	for i := range installtypes.DefaultFailAfter {
		require.NoError(t, w.evaluate(output(runs, runs), now))
		err := w.evaluate(output(runs, crashed), now)
		require.EqualError(t, err, "nav exited with status 4")
		require.Equal(t, i == installtypes.DefaultFailAfter-1, errors.Is(err, probe.ErrFailNow))
	}
}
