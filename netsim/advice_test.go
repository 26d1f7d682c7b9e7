package netsim

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAdviceHoldsWithOtherSeeds(t *testing.T) {
	r := Report{Tried: []Tried{
		{Change: "batch: 4", Better: []string{"the last robot has it after 1m41s, not 3m10s", "safe to leave after 20.0 s, not 31.5 s"}, Worse: []string{"4 out of service at once, not 2"}},
		{Change: "one more base node", Better: []string{"the last robot has it after 2m40s, not 3m10s"}},
	}}
	r.Tried[0].Confirm(Tried{Better: []string{"the last robot has it after 98.2 s, not 1h02m"}, Worse: []string{"3 out of service at once, not 2"}})
	r.Tried[1].Confirm(Tried{Worse: []string{"the last robot has it after 3m40s, not 3m00s"}})
	var b strings.Builder
	r.textTried(&b)
	require.Equal(t, `tried, each by itself; the figures are of this seed:
  a trade    batch: 4 → the last robot has it after 1m41s, not 3m10s; but 4 out of service at once, not 2
  by chance  batch: 4 → safe to leave after 20.0 s, not 31.5 s, but not with every seed
  by chance  one more base node → the last robot has it after 2m40s, not 3m10s, but not with every seed

`, b.String())
}
