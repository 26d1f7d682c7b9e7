package netsim

import (
	"io/fs"

	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
)

func point(p scenario.Point) fabric.Point { return fabric.Point(p) }

// tracks returns the track of every machine, by name. files holds the mobility traces that the
// scenario names, and may be nil if there are none.
func tracks(s *scenario.Scenario, files fs.FS) (map[string]scenario.Track, error) {
	traces, err := s.Traces(files)
	if err != nil {
		return nil, err
	}
	out := map[string]scenario.Track{}
	for _, m := range s.Machines() {
		var t scenario.Trace
		if m.Kind == scenario.Robots {
			t = traces[s.Fleet[m.Group].Mobility.Trace]
		}
		way, err := s.Track(m, t)
		if err != nil {
			return nil, err
		}
		out[m.Name] = way
	}
	return out, nil
}
