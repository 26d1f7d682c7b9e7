package diagnostics

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

func TestLinkMeterCombinesItsSources(t *testing.T) {
	const ms = time.Millisecond
	host := func(links map[envelope.Key]p2p.Link) func(envelope.Key) (p2p.Link, bool) {
		return func(k envelope.Key) (p2p.Link, bool) {
			l, ok := links[k]
			return l, ok
		}
	}
	meter := linkMeter{
		tcp: []func(envelope.Key) (p2p.Link, bool){
			host(map[envelope.Key]p2p.Link{{1}: {RTT: 250 * ms, Packets: 100, Retransmitted: 20}, {2}: {RTT: ms, Packets: 1}}),
			host(map[envelope.Key]p2p.Link{{1}: {RTT: 400 * ms, Packets: 900, Retransmitted: 130}, {3}: {RTT: 3 * ms, Packets: 1000}}),
		},
		probe: func(i member.Index) time.Duration { return map[member.Index]time.Duration{1: 9 * ms, 4: 4 * ms}[i] },
		rates: []artifacts.Rate{{Peer: envelope.Key{1}, Up: 400_000}, {Peer: envelope.Key{3}, Down: 7}},
	}
	for peer, want := range map[byte]model.Link{
		1: {RoundTripMicros: 250_000, Loss: new(0.15), Up: 400_000},
		2: {RoundTripMicros: 1000},                          // too few packets to estimate loss
		3: {RoundTripMicros: 3000, Loss: new(0.0), Down: 7}, // no loss is not the same as unknown
		4: {RoundTripMicros: 4000},                          // gossip only
		5: {},
	} {
		require.Equal(t, want, viewLink("", "", meter.measure(member.Index(peer), envelope.Key{peer})), "peer %d", peer)
	}

	v := clustertest.FourVoters(1)
	for i := range v.Roster.Members {
		v.Roster.Members[i].Key, v.Roster.Members[i].Revoked = envelope.Key{byte(i)}, i == 2
	}
	measured := lists.Map(meter.measureAll(v).Peers, func(m selfreport.Measurement) member.Index { return m.Peer })
	require.ElementsMatch(t, []member.Index{3, 4}, measured, "without this node, revoked members and unknown links")
}

func TestLinksSkipPeersThatAreNotInTheRoster(t *testing.T) {
	roster := &member.Roster{Members: []member.Member{{ID: "op"}, {Index: 1, ID: "r02"}, {Index: 2, ID: "r01"}}}
	links := &model.Links{Node: "r02"}
	addLinks(links, roster, &selfreport.Measurements{Peers: []selfreport.Measurement{{Peer: 2}, {Peer: 1}, {Peer: 900}, {Peer: 0}}, Omitted: 3})
	require.Equal(t, &model.Links{Node: "r02", Links: []model.Link{{MeasuredBy: "r02", Peer: "op"}, {MeasuredBy: "r02", Peer: "r01"}}, Omitted: 3}, links)
}

func TestLinksToStrangersAreLeftOut(t *testing.T) {
	v := &verified.View{Roster: &member.Roster{Members: []member.Member{{ID: "op"}, {Index: 1, ID: "r01"}}}}
	o := viewOwn(v, "r01", &selfreport.View{Links: []selfreport.Link{{Member: 0, Up: 3}, {Member: 1}, {Member: math.MaxUint16}}})
	require.Equal(t, []model.OwnLink{{Member: "op", Up: 3}}, o.Links)
}

func TestReceivedCoursesAreValidated(t *testing.T) {
	parse := func(id uint64, c *rollout.Course) (*rollout.Course, error) {
		return c, (&courseMessage{courseFormat, id, c}).check(3)
	}
	stages := func(s ...rollout.CourseStage) *rollout.Course { return &rollout.Course{Stages: s} }
	metric := rollout.CourseMetric{Watch: rollout.Watch{Name: "x"}, Finding: "robot 0 \x1b[2J\n" + strings.Repeat("é", 500)}
	for name, c := range map[string]*rollout.Course{
		"none":             nil,
		"no such stage":    stages(rollout.CourseStage{Stage: 99}),
		"twice":            stages(rollout.CourseStage{Stage: order.Canary}, rollout.CourseStage{Stage: order.Canary}),
		"backwards":        stages(rollout.CourseStage{Stage: order.Soak}, rollout.CourseStage{Stage: order.Canary}),
		"wave 0":           stages(rollout.CourseStage{Stage: order.Wave}),
		"wave 200":         stages(rollout.CourseStage{Stage: order.Wave, Wave: 200}),
		"too many robots":  stages(rollout.CourseStage{Stage: order.Soak, Robots: slices.Repeat(member.Set{255}, 200)}),
		"too many metrics": {Metrics: slices.Repeat([]rollout.CourseMetric{metric}, 9)},
		"no name":          {Metrics: []rollout.CourseMetric{{Watch: rollout.Watch{Name: "\x1b"}}}},
	} {
		_, err := parse(3, c)
		require.Error(t, err, name)
	}
	_, err := parse(4, &rollout.Course{})
	require.Error(t, err, "of another rollout")

	largest := &rollout.Course{Metrics: slices.Repeat([]rollout.CourseMetric{metric}, rollout.MaxWatched)}
	for wave := range uint8(rollout.MaxWaves) {
		largest.Stages = append(largest.Stages, rollout.CourseStage{Stage: order.Wave, Wave: wave + 1, Robots: slices.Repeat(member.Set{255}, member.MaxMembers/8)})
	}
	c, err := parse(3, largest)
	require.NoError(t, err)
	got := viewCourse(&verified.View{Roster: &member.Roster{Members: []member.Member{{ID: "r00"}}}}, "r00", 3, c)
	require.Regexp(t, `^r00 \\x1b\[2J é+$`, got.Metrics[0].Finding)
	require.LessOrEqual(t, len(got.Metrics[0].Finding), maxFindingBytes)
}
