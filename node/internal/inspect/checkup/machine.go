package checkup

import (
	"context"
	"errors"
	"runtime"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/model"
)

// maxTextBytes limits each text of a Machine.
const maxTextBytes = 256

// A MachineChecker checks the clock, the disk and the container engine of a running node.
type MachineChecker struct {
	Cluster  *cluster.State
	Programs *programs.Set
	History  *history.Log
	// ClockSynchronized and ReserveBytes are those of node.Config.
	ClockSynchronized func() bool
	ReserveBytes      int64
}

// NewMachine checks the clock, and the disk of a state directory. synchronized may be nil.
func NewMachine(dir string, reserve int64, synchronized func() bool) *model.CheckupMachine {
	m := &model.CheckupMachine{ReserveBytes: reserve}
	if synchronized != nil && runtime.GOOS == "linux" { // other systems do not report the state
		m.ClockSynchronized = new(synchronized())
	}
	var err error
	if m.FreeBytes, _, err = store.Disk(dir); err == nil {
		err = store.Admit(dir, 1, reserve)
	}
	addSpace(m, err)
	return m
}

// addSpace records the result of a check of disk space.
func addSpace(m *model.CheckupMachine, err error) {
	if full, ok := errors.AsType[*store.SpaceError](err); ok {
		m.LackBytes = max(m.LackBytes, full.Lack())
	} else if err != nil {
		m.DiskError = err.Error()
	}
}

// bound makes the texts printable, and limits their length.
func bound(m *model.CheckupMachine) {
	for _, text := range []*string{&m.DiskError, &m.Engine, &m.EngineError} {
		*text = human.OneLine(*text, maxTextBytes)
	}
}

func (mc *MachineChecker) check(ctx context.Context) *model.CheckupMachine {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout(mc.Cluster.Timing))
	defer cancel()
	m := NewMachine(string(mc.Cluster.Dir), mc.ReserveBytes, mc.ClockSynchronized)
	if why := mc.History.WriteErrorText(); why != "" {
		m.DiskError = why
	}
	var engineOf *install.DirSlot // a component that needs an engine, or else any that could use one
	compose := false
	for _, r := range mc.Programs.Components() {
		variant := mc.currentVariant(r.Name())
		addSpace(m, r.CheckSpace(manifest.Sum(nil), int64(variant.Bytes))) // no slot holds an image with that digest
		d, ok := r.Driver().(*install.DirSlot)
		needed := variant.Driver == manifest.ContainerDriver || variant.Driver == manifest.ComposeDriver
		if ok && (engineOf == nil || needed && !compose) {
			engineOf, m.EngineNeeded, compose = d, needed, variant.Driver == manifest.ComposeDriver
		}
	}
	if engineOf != nil {
		m.SetEngine(engineOf.CheckEngine(ctx, compose))
	}
	bound(m)
	return m
}

// currentVariant returns this robot's variant of the release that is being rolled out, or else of the
// active release. It is zero if there is none.
func (mc *MachineChecker) currentVariant(component string) manifest.Variant {
	v := mc.Cluster.View()
	if v.Order == nil || v.Me() == nil || v.Order.Component(component) == nil {
		return manifest.Variant{}
	}
	ref := v.Order.Component(component).Active
	if r := plans.OpenRollout(v); r != nil && r.Component == component {
		ref = r.Release
	}
	if rel := mc.Cluster.Releases.Get(ref.Digest); rel != nil && rel.For(v.Me().Labels) != nil {
		return *rel.For(v.Me().Labels)
	}
	return manifest.Variant{}
}
