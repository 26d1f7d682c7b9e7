package releasebuild

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// Each --needs value resolves to a component and its counter.
func TestNeedsResolveToReleaseCounters(t *testing.T) {
	find := func(component, version string) (trust.Listed, error) {
		if version != "2.1" {
			return trust.Listed{}, problem.Usage("no release " + component + " " + version)
		}
		return trust.Listed{Component: component, Ref: manifest.Ref{Version: version, Counter: 21}}, nil
	}
	for _, tt := range []struct {
		name  string
		needs []string
		want  string // part of the error; empty for success
	}{
		{"two", []string{"models/2.1", "maps/2.1"}, ""},
		{"no component", []string{"2.1"}, "expected COMPONENT/VERSION"},
		{"two slashes", []string{"models/2.1/x"}, "expected COMPONENT/VERSION"},
		{"nothing", []string{""}, "expected COMPONENT/VERSION"},
		{"not signed", []string{"models/9"}, "--needs models/9: no release models 9"},
		{"itself", []string{"nav/2.1"}, "component nav cannot depend on itself"},
		{"twice", []string{"models/2.1", "models/2.1"}, "models is listed twice"},
		{"nine", []string{"a/2.1", "b/2.1", "c/2.1", "d/2.1", "e/2.1", "f/2.1", "g/2.1", "h/2.1", "i/2.1"}, "9 components, the limit is 8"},
		{"no file", []string{"gone.star"}, "gone.star"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := Flags{Component: "nav", Needs: tt.needs}
			err := o.checkNeedsSyntax()
			var needs []manifest.Need
			if err == nil {
				needs, err = o.lookUpNeeds(find)
			}
			if tt.want != "" {
				require.ErrorContains(t, err, tt.want)
				require.Equal(t, api.Usage, problem.Of(err).Code)
				return
			}
			require.NoError(t, err)
			require.Equal(t, []manifest.Need{{Component: "models", Counter: 21}, {Component: "maps", Counter: 21}}, needs)
		})
	}
}
