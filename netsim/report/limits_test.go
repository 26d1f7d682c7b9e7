package report

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/netsim/scenario"
)

// measured returns a report with traffic, a freeze and warnings.
func measured() *Report {
	volume := func(n uint64) map[string]uint64 { return map[string]uint64{"bulk": n / 2, "control": n / 2} }
	r := &Report{
		Virtual: 1500, Uplinks: []Uplink{{"north", volume(1 << 20), volume(9 << 20), 1.1}, {"south", volume(20 << 20), volume(1 << 20), 2.4}},
		AirtimeUse: &AirtimeUse{Total: 50, Images: 30, Ratio: 1.5},
		Machines: []Machine{
			{Name: "laptop", Sent: volume(9e6)},
			{Name: "a", Model: "m", Metered: true, Sent: volume(40_000), Received: volume(30_000)},
			{Name: "b", Model: "m"}, {Name: "off", Model: "m"}, {Name: "late", Model: "m"},
		},
		Outages:  []Outage{{"off", 50, 1500}},
		Warnings: []Warning{{100, "a", "halted", "updates are frozen"}, {200, "laptop", "offline", "a is offline"}, {210, "laptop", "offline", "b is offline"}},
	}
	r.extrapolate(stretch{at: 900 * time.Second, sent: []Machine{{Name: "a", Sent: volume(10_000), Received: volume(10_000)}}})
	r.Freezes = r.freezes(Facts{
		Freezes: []FreezeCommand{{100 * time.Second, "fog"}, {300 * time.Second, "fog"}},
		Notes: []Note{
			{time.Second, "a", "start", "", nil}, {time.Second, "b", "start", "", nil}, {time.Second, "off", "start", "", nil},
			{101 * time.Second, "a", "halt", "", &Subject{Frozen: true, Reason: "fog"}}, {200 * time.Second, "b", "halt", "", &Subject{}},
			{302 * time.Second, "a", "halt", "", &Subject{Frozen: true, Reason: "fog"}}, {307 * time.Second, "b", "halt", "", &Subject{Frozen: true, Reason: "fog"}},
		},
	})
	return r
}

func TestExceededLimits(t *testing.T) {
	strict := &scenario.Expect{LinkCopies: 1.15, AirtimeRatio: 1.2, MeteredPerMonth: 200e6, FreezeWithin: 5 * time.Second, Warnings: []string{"halted"}}
	require.Equal(t, []string{
		"link_copies 1.15: the uplink of south carried 2.40 copies",
		"airtime_ratio 1.2: the images used 1.50 times the airtime of one single-hop copy per robot",
		"metered_per_month 200 MB: a would use 216 MB",
		"freeze_within 5s: the freeze at 1m40s never reached b",
		"freeze_within 5s: the freeze at 5m00s reached all running robots after 7.0 s",
		"warnings: offline on laptop from 3m20s: a is offline",
	}, measured().exceededLimits(strict))
	require.Empty(t, measured().exceededLimits(&scenario.Expect{}))

	r := measured()
	r.Freezes = r.Freezes[1:]
	require.Empty(t, r.exceededLimits(&scenario.Expect{LinkCopies: 2.4, AirtimeRatio: 1.5, MeteredPerMonth: 216e6, FreezeWithin: 7 * time.Second, Warnings: []string{"halted", "offline"}}))

	unmeasured := &Report{Machines: []Machine{{Name: "a", Metered: true}}}
	require.Len(t, unmeasured.exceededLimits(strict), 4, "only the expectation about warnings is met by nothing happening")
}

func TestTextShowsMeasurements(t *testing.T) {
	var b bytes.Buffer
	require.NoError(t, Text(&b, []*Report{measured()}))
	golden(t, "report-measured.txt", b.Bytes())
	b.Reset()
	require.NoError(t, HTML(&b, &scenario.Scenario{}, []*Report{measured()}))
	require.Contains(t, b.String(), `<td>south</td><td class="n">20.0 MiB</td><td class="n">1.0 MiB</td><td class="n">2.40</td>`)
	require.Contains(t, b.String(), "1.50 times one single-hop copy per robot")
}
