package install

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
	"github.com/starling-swarm/starling/node/update"
)

// Many programs have a compose file for their developers, and a list of images for their pages. They stay
// programs.
func TestAProgramWithAComposeFile(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	}
	write("compose.yaml", "services: {}")
	write("images/manifest.json", "[]")
	write("manifest.json", `[{"Config":"a.json","RepoTags":["nav:1"],"Layers":["a.tar"]}]`)
	require.Empty(t, composeIn(dir))
	require.Nil(t, containerIn(dir))
	write(manifest.ComposeImages+"/manifest.json", "[]")
	require.Equal(t, "compose.yaml", composeIn(dir))
}

func TestHowServicesAre(t *testing.T) {
	now := time.Now()
	watch := func() *composeWatch {
		return &composeWatch{services: []string{"cam", "nav"}, restarts: map[string]int{}, due: now.Add(time.Minute)}
	}
	said := func(states ...string) []serviceContainer {
		all := make([]serviceContainer, len(states))
		for i, state := range states {
			text := fmt.Sprintf(`{"Name":%[1]q,"Config":{"Labels":{"com.docker.compose.service":%[1]q}},"State":{%s}}`, watch().services[i], state)
			require.NoError(t, json.Unmarshal([]byte(text), &all[i]))
		}
		return all
	}
	const runs, crashed = `"Status":"running"`, `"Status":"exited","ExitCode":4`
	require.NoError(t, watch().judge(said(runs, `"Status":"exited","Health":{"Status":"starting"}`), now), "one has done its work")
	stopped := said(runs, `"Status":"exited"`)
	stopped[1].HostConfig.RestartPolicy.Name = "always"
	require.EqualError(t, watch().judge(stopped, now), "nav has ended with exit status 0")
	w := watch()
	require.ErrorIs(t, w.judge(said(runs), now), errNotYet)
	require.EqualError(t, w.judge(said(runs), now.Add(time.Hour)), "nav has no container; the log says why")
	require.EqualError(t, watch().judge(said(`"Status":"created"`, runs+`,"Healthcheck":{"Status":"unhealthy"}`), now), "nav is unhealthy", "who waits for it does not hide it")
	for i := range DefaultFailAfter {
		require.NoError(t, w.judge(said(runs, runs), now))
		err := w.judge(said(runs, crashed), now)
		require.EqualError(t, err, "nav has ended with exit status 4")
		require.Equal(t, i == DefaultFailAfter-1, errors.Is(err, errAtOnce))
	}
}

func TestContainersOfAComposeFileGetTheirGrace(t *testing.T) {
	needEngine(t)
	r := robot{t: t, root: t.TempDir(), composed: true}
	d := r.driver()
	if !d.Capabilities().Compose {
		t.Skip("needs a compose tool")
	}
	p := r.write(update.A, fmt.Sprintf(`trap 'sleep %.0f; : >"$STARLING_DATA/parked"; exit' TERM; `, 2*d.cfg.Grace.Seconds())+ready)
	require.NoError(t, os.WriteFile(filepath.Join(d.SlotDir(update.A), manifest.ComposeGrace), []byte("50"), 0o644))
	require.NoError(t, d.Activate(bounded(t), p, false))
	r.up()
	require.NoError(t, d.Stop(bounded(t)))
	require.FileExists(t, filepath.Join(d.cfg.Data, "parked"))
}
