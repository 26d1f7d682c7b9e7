package statedir

import (
	"cmp"
	"fmt"
	"os"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

// Roster returns the last roster that the node has verified. It does not verify the roster again.
func (d Dir) Roster() (*member.Roster, error) {
	data, err := os.ReadFile(d.Path("roster"))
	if err != nil {
		return nil, fmt.Errorf("read the member list: %w", err)
	}
	var r member.Roster
	e, err := envelope.Decode(data, envelope.Roster)
	if err == nil {
		err = e.Open(member.RosterFormat, &r)
	}
	if err = cmp.Or(err, r.Check()); err != nil {
		return nil, fmt.Errorf("read the member list: %w", err)
	}
	return &r, nil
}
