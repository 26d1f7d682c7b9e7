package admin

import (
	"crypto"
	"crypto/ed25519"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
)

// releasesPerDay counts releases and versions of the settings in the long run. The short run has fewer.
const releasesPerDay, releasesPerShortDay = 7, 2

// A signingLog holds the cost of each signed release.
type signingLog struct {
	perDay   int
	messages map[int]int // how often the key has signed a message of each size
	targets  []int       // bytes of the list of releases
	// work is the memory that signing has allocated. It stands for the time, which does not pass in a
	// bubble and depends on the machine's load.
	work []uint64
}

// A serviceKey is a key in a signing service.
type serviceKey struct {
	crypto.Signer
	log *signingLog
}

func (k serviceKey) Sign(random io.Reader, message []byte, o crypto.SignerOpts) ([]byte, error) {
	k.log.messages[len(message)]++
	return k.Signer.Sign(random, message, o)
}

// signDaily signs the day's releases and settings. They are not rolled out.
func (d *longRun) signDaily() {
	set := d.op.Cluster.View().Trust
	for range d.signing.perDay {
		rel := &manifest.Release{Format: manifest.ReleaseFormat, Component: "app", Counter: set.Counter("app") + 1, Variants: []manifest.Variant{
			{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 900, Bytes: 1 << 20, Driver: "dirslot"},
		}}
		if rel.Version = fmt.Sprintf("1.%d", rel.Counter); d.count.releases%3 == 0 {
			rel.Component, rel.Counter = fleetconfig.Component, set.Counter(fleetconfig.Component)+1
			rel.Version, rel.Variants[0].Driver = strconv.FormatUint(rel.Counter, 10), fleetconfig.Component
		}
		set = d.sign(set, rel)
	}
	d.storeTrust(set.Bundle(), nil)
}

// sign adds a release and removes the obsolete ones, as the commands do.
func (d *longRun) sign(set *trust.Set, rel *manifest.Release) *trust.Set {
	u := trust.Usage{Recent: trust.RecentReleases, Release: d.op.Cluster.Releases.Get}
	for _, c := range d.op.Cluster.View().Order.Components {
		u.Targets = append(u.Targets, c.Active.Digest, c.Previous.Digest)
	}
	keys := trust.Signers{External: []crypto.Signer{serviceKey{d.owner, &d.signing}}, Digests: true, Operator: []ed25519.PrivateKey{d.operator}}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	b, err := trust.Replace(set.Bundle(), set.Obsolete(u), []*manifest.Release{rel}, keys, time.Now())
	require.NoError(d.t, err)
	runtime.ReadMemStats(&after)
	d.signing.targets, d.signing.work = append(d.signing.targets, len(b.Targets)), append(d.signing.work, after.TotalAlloc-before.TotalAlloc)
	d.count.releases++
	set, err = trust.Open(set.Root(), b, nil, time.Time{})
	require.NoError(d.t, err)
	return set
}

// checkSigning checks that the cost of a release has stayed flat in the last fifth of a short run, and
// in the last two thirds of a run of ten years.
func (d *longRun) checkSigning(days int) {
	s := &d.signing
	last, early := len(s.work)-1, min(len(s.work)*4/5, 8000)
	d.t.Logf("release %d: %d bytes listed, %d KiB allocated; release %d: %d bytes, %d KiB", early, s.targets[early], s.work[early]>>10, last, s.targets[last], s.work[last]>>10)
	require.GreaterOrEqual(d.t, len(s.work), days*s.perDay)
	require.Equal(d.t, map[int]int{97: len(s.work)}, s.messages)
	require.Less(d.t, s.targets[last], s.targets[early]*11/10)
	require.Less(d.t, s.work[last], s.work[early]*3/2)
}
