package node

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// addMember starts a machine that never votes. A robot gets the given model; without one, the machine is
// a base station.
func (s *swarm) addMember(name, model string, change func(*Config)) *testNode {
	invite := join.Invite{
		Swarm: "orchard-3", Root: s.op.View().Root, Operator: s.op.cluster.Key(), Addrs: []string{s.op.rpc.Bulk.Addr().String()},
		Role: member.Base, NoVote: true, Expires: time.Now().Add(time.Hour), Uses: 1,
	}
	cfg := loopback(filepath.Join(s.dir, name))
	if model != "" {
		invite.Role, invite.Labels, cfg.Components = member.Robot, map[string]string{"model": model}, []Component{s.component(cfg.Dir)}
	}
	i, err := join.New(invite)
	require.NoError(s.t, err)
	require.NoError(s.t, s.op.admin.Book.Add(i))
	if cfg.Name, cfg.Invite = name, i; change != nil {
		change(&cfg)
	}
	m := s.start(cfg)
	s.wait(name+" has joined", m.cluster.IsReady)
	return m
}

func (m *testNode) switchOff() {
	m.stop()
	<-m.gone
}

// switchOn restarts a base station.
func (s *swarm) switchOn(m *testNode, change func(*Config)) *testNode {
	cfg := m.cfg
	cfg.Invite = nil
	change(&cfg)
	return s.start(cfg)
}

// buildModels builds a release whose variants for the models mk1, mk2 and mk3 differ.
func (s *swarm) buildModels(version string, from ...string) (*manifest.Release, string) {
	s.counter++
	spec, star := bundle.Spec{Component: "app", Version: version, Counter: s.counter, From: from}, filepath.Join(s.dir, version+".star")
	for i, model := range []string{"mk1", "mk2", "mk3"} {
		dir := filepath.Join(s.dir, version+model)
		require.NoError(s.t, os.MkdirAll(dir, 0o755))
		require.NoError(s.t, os.WriteFile(filepath.Join(dir, "run"), []byte("#!/bin/sh\necho ok > \"$STARLING_DATA/health\"\nexec sleep 600\n"), 0o755))
		require.NoError(s.t, os.WriteFile(filepath.Join(dir, "nav"), program(300<<10, uint32(i)), 0o755))
		spec.Variants = append(spec.Variants, bundle.VariantSpec{Name: model, Match: map[string]string{"model": model}, Path: dir, Driver: "dirslot", Run: []string{"run"}})
	}
	rel, err := bundle.Build(s.ctx, spec, s.owner, star, nil)
	require.NoError(s.t, err)
	return rel, star
}

// awaitDeparture waits until the text of the operator's Departure contains the given text.
func (s *swarm) awaitDeparture(safe bool, text string) {
	s.t.Helper()
	last := ""
	s.wait(text, func() bool {
		d, err := s.op.Departure(s.ctx)
		if err == nil && d.Text != last {
			last = d.Text
			s.t.Log("departure: " + last)
		}
		return err == nil && d.Safe == safe && strings.Contains(d.Text, text)
	})
}

func baseWarning(m *testNode) string {
	all := m.Status().Warnings
	if i := slices.IndexFunc(all, func(w Warning) bool { return w.Code == "base_incomplete" }); i >= 0 {
		return all[i].Text
	}
	return ""
}

// The voters are of model mk1. The robots of the other models are offline until the laptop has left.
func TestRobotsInstallFromABaseAfterTheLaptopHasLeft(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSteadySwarm(t, 4, "1.0.0")
	s.noCanary = true
	late := []*testNode{s.addMember("r05", "mk2", nil), s.addMember("r06", "mk3", nil)}
	base := s.addMember("shed", "", func(c *Config) { c.ReserveBytes = 1 << 60 })
	s.wait("all on 1.0.0", s.all("1.0.0"))
	for _, m := range late {
		s.wait("the robot knows the voters", func() bool {
			peers, err := os.ReadFile(filepath.Join(m.cfg.Dir, "peers"))
			return err == nil && bytes.Count(peers, []byte("127.0.0.1")) >= 4 && m.cluster.View().Order != nil
		})
		m.switchOff()
	}

	star := filepath.Join(s.dir, "step.star")
	step := s.build("1.0.5", star)
	s.sign(step, star)
	rel, star := s.buildModels("1.1.0", "1.0.0", "1.0.5")
	s.publish(rel, star)
	s.rollOut(rel)
	s.awaitDeparture(false, "the robots do not have a complete copy of app 1.1.0 (variant mk3) yet (needed by r06); shed: not enough disk space")
	s.wait("the base station warns", func() bool {
		return strings.HasPrefix(baseWarning(base), "this base station cannot download app 1.1.0 (variant mk1): not enough disk space")
	})
	base.switchOff()
	base = s.switchOn(base, func(c *Config) { c.ReserveBytes = 0 })
	s.awaitDeparture(true, "a complete copy of app 1.1.0")
	// After its restart, the base station does not know which releases the offline robots run.
	s.wait("the intermediate release", func() bool { return base.images.Cache.Complete(step.Variants[0].Manifest) })
	s.op.switchOff()

	s.robots = []*testNode{s.restart(late[0]), s.restart(late[1])}
	s.wait("the late robots are on 1.1.0", s.all("1.1.0"))
	for _, v := range rel.Variants[1:] {
		stats, _ := base.transfer.Exchange.Stats(v.Manifest)
		require.Positive(t, stats.SentBytes, v.Name)
	}
	s.wait("the base station has the rollback target too", func() bool {
		var got []string
		for _, x := range base.Status().Mirrored {
			got = append(got, fmt.Sprint(x.Release.Version, " ", x.Variant, " ", x.Progress))
		}
		return slices.Equal(got, []string{"1.1.0 mk1 1000", "1.1.0 mk2 1000", "1.1.0 mk3 1000", "1.0.0 all 1000"})
	})
	collected, err := base.Collect(s.ctx, false)
	require.NoError(t, err)
	require.Empty(t, collected.Removed)
}

func TestBaseResumesRepairsAndUsesPacks(t *testing.T) {
	if os.Getenv("STARLING_LONG") == "" {
		t.Skip("takes a minute: set STARLING_LONG=1")
	}
	t.Parallel()
	s, old, fresh, star := newLinkedSwarm(t)
	from, to := old.Variants[0].Manifest, fresh.Variants[0].Manifest

	// A download continues after a restart, and waits for the configured conditions.
	base := s.addMember("shed", "", func(c *Config) { c.DownloadBytesPerSec = 200 << 10 })
	s.wait("part of the active release", func() bool {
		all := base.Status().Mirrored
		return len(all) == 2 && all[0].Progress > 0
	})
	require.Zero(t, base.Status().Mirrored[1].Progress, "the rollback target waits")
	base.switchOff()
	require.DirExists(t, filepath.Join(base.cfg.Dir, "images", "incoming-"+from.String()))
	base = s.switchOn(base, func(c *Config) { c.DownloadBytesPerSec, c.OnlyWhen = 0, []Condition{Charging} })
	s.wait("the tasks have started", func() bool { return len(base.Status().Mirrored) == 2 })
	s.awaitDeparture(true, "no robot needs an image")
	require.False(t, base.images.Cache.Complete(from))
	_, err := base.SetConditions(ConditionsRequest{Words: map[Condition]bool{Charging: true}, Seconds: 3600})
	require.NoError(t, err)
	s.awaitDeparture(true, "shed has a complete copy of app 1.1.0")

	// A damaged image is downloaded again.
	file := filepath.Join(base.cfg.Dir, "images", from.String(), "nav")
	require.NoError(t, os.Chmod(file, 0o644))
	require.NoError(t, os.WriteFile(file, program(2<<20, 1), 0o644))
	check, err := base.VerifyStore(s.ctx)
	require.NoError(t, err)
	require.False(t, check.OK)
	s.wait("the image is repaired", func() bool { return base.images.Cache.Complete(from) })
	check, err = base.VerifyStore(s.ctx)
	require.NoError(t, err)
	require.True(t, check.OK, check.Text)

	// The base station switches to a pack that is built during its download, and keeps the pack.
	base.transfer.Exchange.SetLimits(artifacts.Limits{Down: 16 << 10})
	s.op.transfer.Exchange.SetLimits(artifacts.Limits{Up: 32 << 10})
	s.publish(fresh, star)
	s.rollOut(fresh)
	s.wait("the base station downloads chunks", func() bool { _, open := base.transfer.Exchange.Stats(to); return open })
	_, err = s.op.Pack(s.ctx, old.Digest(), fresh.Digest())
	require.NoError(t, err)
	var progress uint16 // the last value before the image was complete
	s.wait("the new image", func() bool {
		if x := base.Status().Mirrored[0]; x.Progress < 1000 {
			progress = x.Progress
		}
		return base.images.Cache.Complete(to)
	})
	s.awaitDeparture(true, "shed has a complete copy of app 1.3.0")
	s.wait("the rollout has completed", func() bool { return s.status() == order.Finished })
	notice, err := base.images.Cache.Notice(base.cluster.View(), from, to)
	require.NoError(t, err)
	require.True(t, base.images.Cache.Complete(notice.Pack))
	require.Less(t, progress, uint16(500), "the rest came from the pack")
	left, err := filepath.Glob(filepath.Join(base.cfg.Dir, "images", "incoming-*"))
	require.NoError(t, err)
	require.Empty(t, left)

	// Without a source, the base station warns.
	for _, m := range append(s.robots, s.op) {
		m.switchOff()
	}
	require.NoError(t, base.images.Cache.Remove(from))
	require.NoError(t, base.images.Cache.Remove(to))
	s.wait("the base station warns", func() bool {
		return baseWarning(base) == "this base station cannot download app 1.3.0: no online member has the image"
	})
}
