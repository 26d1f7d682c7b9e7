package component

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

type rebootingDriver struct{ install.Driver }

func (rebootingDriver) Capabilities() install.Capabilities { return install.Capabilities{Reboot: true} }

func TestWhichRollbacksHaveAShortTrial(t *testing.T) {
	slot := func(version string) update.SlotRecord {
		return update.SlotRecord{Release: manifest.Ref{Digest: manifest.Sum([]byte(version))}, Manifest: manifest.Sum([]byte("image " + version)), Good: true}
	}
	r, _ := newLone(t)
	var k knownGood
	short := func(s update.SlotRecord) bool {
		w := update.Wanted{Release: s.Release, Variant: &manifest.Variant{Manifest: s.Manifest}, Kind: update.Revert}
		return r.markKnownGood(k, w).(update.Wanted).KnownGood
	}

	rec := update.Baseline("app", update.B, slot("1.1"))
	rec.Slots[update.A] = slot("1.0")
	k = k.after(&rec)
	require.True(t, short(slot("1.0")), "an older build wrote only the record")

	rec.Slots[update.A] = slot("1.2")
	rec.Slots[update.A].Good = false
	k = k.after(&rec)
	require.True(t, short(slot("1.0")), "its slot was overwritten")
	require.False(t, short(slot("1.2")), "it was never committed")
	otherVariant := slot("1.0")
	otherVariant.Manifest[0]++
	require.False(t, short(otherVariant))

	rec.Failed = []update.Failure{{Release: slot("1.0").Release.Digest}}
	k = k.after(&rec)
	rec.Failed = nil
	k = k.after(&rec)
	require.False(t, short(slot("1.0")), "it has failed since")

	require.True(t, short(slot("1.1")))
	r.cfg.Installer = rebootingDriver{r.cfg.Installer}
	require.False(t, short(slot("1.1")))

	for i := range 2 * maxKnownGood {
		rec.Slots[update.A] = slot(fmt.Sprint(i))
		k = k.after(&rec)
	}
	require.Len(t, k, maxKnownGood)
}
