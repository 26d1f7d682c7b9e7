package container

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/internal/robotenv"
)

func TestValuesDoNotConfigureTheEngine(t *testing.T) {
	spec := Spec{Dir: t.TempDir(), Env: []string{"TMPDIR=/scratch", "PEM=a\nb", "DOCKER_AUTH_CONFIG={\n}"}}
	spec.Config = robotenv.Config{Values: map[string]string{"TMPDIR": "/scratch", "PEM": "a\nb", "DOCKER_AUTH_CONFIG": "{\n}"}}
	r, image := &Runtime{}, &Image{RepoTags: []string{"nav:1"}}
	args, input, env := r.containerArgs(image, spec)
	require.Equal(t, []string{"PEM=a\nb"}, env)
	require.Equal(t, "TMPDIR=/scratch\n", input)
	require.Contains(t, args, "DOCKER_AUTH_CONFIG={\n}")

	spec.Config.Secrets = []string{"PEM", "DOCKER_AUTH_CONFIG"}
	_, err := r.Start(t.Context(), nil, image, spec)
	require.ErrorContains(t, err, "the secret DOCKER_AUTH_CONFIG has several lines")
}
