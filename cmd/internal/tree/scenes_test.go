package tree

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/node"
)

func TestMain(m *testing.M) {
	time.Local = time.UTC
	os.Exit(m.Run())
}

var noon = time.Date(2027, 3, 1, 12, 4, 31, 0, time.UTC)

// swarm returns rollout 18 in its first wave. A tenth of the robots were canaries, and half are in
// the last wave.
func swarm(robots int) Scene {
	f := &viewmodel.Frame{Time: noon, Members: []*viewmodel.Member{{Name: "laptop", Mark: viewmodel.Idle}}}
	var names []string
	canaries, half := max(1, robots/10), (robots+1)/2
	for i := range robots {
		name := fmt.Sprintf("r%0*d", max(2, len(fmt.Sprint(robots))), i+1)
		names = append(names, name)
		f.Members = append(f.Members, &viewmodel.Member{Name: name, Index: i + 1, Robot: true})
		if i < (canaries+half)/2 {
			stands(f, name, viewmodel.Done, "committed", "runs 1.4.2")
		} else {
			stands(f, name, viewmodel.Waiting, "staged", "is ready to activate 1.4.2")
		}
	}
	stages := []viewmodel.Stage{
		{Name: "canary", Mark: viewmodel.Done, Robots: names[:canaries], Run: canaries, Rule: "soak 2h each, 20h total, no failures allowed"},
		{Name: "wave 1", Mark: viewmodel.Busy, Open: true, Robots: names[canaries:half], Run: (canaries+half)/2 - canaries, Rule: "soak 30m each, while in use, 1 failure allowed"},
		{Name: "wave 2", Mark: viewmodel.Idle, Robots: names[half:], Rule: "soak 30m each, 2 failures allowed"},
		{Name: "final soak", Mark: viewmodel.Idle, Robots: names, Run: (canaries + half) / 2, All: true, Rule: "soak 1h each, 2 failures allowed"},
	}
	f.Head = &viewmodel.Head{Swarm: "orchard.ab64ka", SeenBy: "laptop", Quorum: "4 of 4 voters online, leader r001", Rollouts: []viewmodel.Rollout{{
		ID: 18, Component: "nav", From: "1.4.1", To: "1.4.2", Status: "running", Mark: viewmodel.Busy, Stages: stages,
		Text: "Rollout 18 (nav 1.4.2): wave 1", Details: []string{"the canaries have passed"},
		Robots: robots, Fetched: robots - 1, Run: (canaries + half) / 2,
	}}}
	return Scene{Frame: f, Rollout: 18}
}

func stands(f *viewmodel.Frame, name string, mark viewmodel.Mark, phase, text string) *viewmodel.Program {
	m := f.Member(name)
	m.Mark, m.Text, m.Programs = mark, text, []viewmodel.Program{{Component: "nav", Phase: phase, Mark: mark, Text: text}}
	return &m.Programs[0]
}

func goesAway(f *viewmodel.Frame, name string) {
	m := f.Member(name)
	m.Mark, m.Text, m.Since = viewmodel.Offline, "is unreachable", noon.Add(-3*time.Minute)
}

func small() Scene {
	s := swarm(5)
	stands(s.Frame, "r03", viewmodel.Busy, "fetching", "is downloading 1.4.2").Progress = 615
	s.Frame.Rollout(18).Stages[1].SoakEnds = noon.Add(72 * time.Second)
	goesAway(s.Frame, "r05")
	return s
}

func large() Scene {
	s := swarm(200)
	f, r := s.Frame, s.Frame.Rollout(18)
	r.Stages[1].Batch = r.Stages[1].Robots[40:60]
	for i, name := range r.Stages[1].Batch {
		if stands(f, name, viewmodel.Busy, "trial", "has 1.4.2 on trial"); i%2 == 0 {
			stands(f, name, viewmodel.Busy, "fetching", "is downloading 1.4.2").Progress = uint16(i * 50)
		}
	}
	stands(f, "r007", viewmodel.Failed, "committed", "runs 1.4.2, which is unhealthy: probe heartbeat fails")
	stands(f, "r079", viewmodel.Failed, "reverted", "failed to update to 1.4.2 and runs 1.4.1: exited three times within a minute")
	stands(f, "r080", viewmodel.Waiting, "staged", "is ready to activate 1.4.2; the update lock is locked")
	for _, name := range []string{"r078", "r150", "r151"} {
		goesAway(f, name)
	}
	f.Head.Problems = []node.HealthProblem{{Warning: node.Warning{Code: "disk_full", Text: "the disk of r033 was full a moment ago", Next: "starling rollout explain r033"}}}
	return s
}

// held returns a scene with a held rollout, frozen updates and an unreachable agent.
func held() Scene {
	s := large()
	h, r := s.Frame.Head, s.Frame.Rollout(18)
	r.Status, r.Mark, r.Stages[1].Mark = "held", viewmodel.Waiting, viewmodel.Waiting
	r.Text = "Rollout 18 (nav 1.4.2): held in wave 1: r007 and r079 failed (1 allowed)"
	h.Frozen, h.FreezeReason = true, "smoke in hall 2"
	h.Problems = append(h.Problems, node.HealthProblem{Warning: node.Warning{Code: "halted", Text: "updates are frozen", Next: "when it is safe: starling freeze --clear"}})
	s.Frame = viewmodel.MarkStale(s.Frame, noon.Add(14*time.Second), "the agent does not respond")
	return s
}

// older returns a scene from an older agent, which does not report stages.
func older() Scene {
	s := small()
	r := s.Frame.Rollout(18)
	r.Stages = []viewmodel.Stage{{Name: "wave 1", Mark: viewmodel.Busy, Open: true, Robots: []string{"r01", "r02", "r03"}, Run: 2, Batch: []string{"r03"}}}
	return s
}

// done returns a completed rollout with two robots pending.
func done() Scene {
	s := swarm(200)
	r := s.Frame.Rollout(18)
	r.Status, r.Mark, r.Final, r.Run, r.Next = "done", viewmodel.Done, true, 198, ""
	r.Text = "Rollout 18 (nav 1.4.2): completed with 2 robots pending (r150, r199)"
	for i := range r.Stages {
		st := &r.Stages[i]
		if st.Mark, st.Open, st.Run = viewmodel.Done, false, len(st.Robots); slices.Contains(st.Robots, "r150") {
			st.Run -= 2
		}
		for _, name := range st.Robots {
			stands(s.Frame, name, viewmodel.Done, "committed", "runs 1.4.2")
		}
	}
	goesAway(s.Frame, "r150")
	stands(s.Frame, "r199", viewmodel.Waiting, "staged", "is ready to activate 1.4.2: mission")
	s.Missing = []string{"r150", "r199"}
	return s
}

const evil = "\x1b]0;title\a\x1b[2J\r\u009b2J\xff\u202e 日本語のロボット 👩\u200d🔧 e\u0301\u0301\u0301\u0301 "

// hostile returns a scene with control sequences and wide characters in every text.
func hostile() Scene {
	s := small()
	f, r := s.Frame, s.Frame.Rollout(18)
	stands(f, "r02", viewmodel.Failed, "reverted", evil+evil)
	stands(f, "r03", viewmodel.Failed, "reverted", "ロボットは壁の前で止まりました。ロボットは壁の前で止まりました。ロボットは壁の前で止まりました。")
	f.Member("r03").Name, r.Stages[1].Robots[1] = "ロボ\x1b[1m", "ロボ\x1b[1m"
	r.To, r.Text, r.Next, r.Details, r.Stages[1].Rule = evil, evil, evil, []string{evil}, evil
	f.Head.SeenBy, f.Head.Swarm, f.Head.Frozen, f.Head.FreezeReason, f.Head.Quorum = evil, evil, true, evil, evil
	f.Head.Problems = []node.HealthProblem{{Warning: node.Warning{Text: evil + "!", Next: evil}}}
	return s
}
