package robotconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/model"
)

func TestVariablesAreLayeredAndRedacted(t *testing.T) {
	fleet := []fleetconfig.Variable{{Name: "KEY", Origins: []fleetconfig.Origin{{Source: "fleet", Secret: true}}, Unsealed: true}}
	p := model.ProgramVariables{Variables: layer(map[string]string{"KEY": "none", "A": "1\n"}, fleet, map[string]string{"KEY": "hunter2"})}
	bound(&p, redact.New("hunter2"), maxListedBytes)
	require.Equal(t, []fleetconfig.Variable{
		{Name: "A", Origins: []fleetconfig.Origin{{Source: "release", Value: `1\n`}}},
		{Name: "KEY", Origins: []fleetconfig.Origin{{Source: "robot.yaml", Value: redact.Mask}, {Source: "fleet", Secret: true}, {Source: "release", Value: "none"}}},
	}, p.Variables)
}

func TestALongListFitsIntoAResponse(t *testing.T) {
	for _, value := range []string{"", strings.Repeat("x", 2*maxShownBytes)} {
		release := map[string]string{}
		for i := range 20_000 {
			release[fmt.Sprint("V", i)] = value
		}
		p := model.ProgramVariables{Variables: layer(release, nil, nil)}
		bound(&p, nil, maxListedBytes)
		a, err := variablesProtocol.Decode(canonical.Encode(variablesResponse{Format: variablesFormat, Programs: []model.ProgramVariables{p}}))
		require.NoError(t, err)
		require.Equal(t, p, a.Programs[0])
		require.Contains(t, p.Notes[0], "omits")
	}
}

func FuzzParseVariables(f *testing.F) {
	const bad = "\x1b[2J"
	f.Add(canonical.Encode(variablesResponse{Format: variablesFormat, Version: bad, Programs: []model.ProgramVariables{{
		Component: bad, Notes: []string{bad}, Variables: []fleetconfig.Variable{{Name: "no origin"}, {Name: bad, Origins: []fleetconfig.Origin{{Source: bad, Value: bad}}}},
	}}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := variablesProtocol.Decode(data)
		if err != nil {
			return
		}
		text := fmt.Sprint(*a)
		require.Equal(t, human.Printable(text), text)
		for _, p := range a.Programs {
			for _, v := range p.Variables {
				require.NotEmpty(t, v.Origins)
			}
		}
	})
}
