package shipping

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/node/operator"
)

// A member that withholds newer trust metadata could make a job sign on top of revoked keys.
func TestAJobRefusesTrustMetadataOlderThanItsCredential(t *testing.T) {
	job := &tempNode{cred: &keystore.Credential{Name: "ci"}}
	owner := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(owner)}, 1, []envelope.Key{envelope.KeyOf(job.cred.OperatorKey())},
		trust.Signers{Owner: []ed25519.PrivateKey{owner}, Operator: []ed25519.PrivateKey{job.cred.OperatorKey()}}, time.Now())
	require.NoError(t, err)
	set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)
	v := &operator.Operator{Trust: set}

	job.cred.LastRoot = manifest.Sum([]byte("a later root"))
	require.ErrorContains(t, job.checkTrust(v), "older than the credential")
	job.cred.LastRoot = set.Root()
	require.NoError(t, job.checkTrust(v))
	job.cred.Secret[0]++
	require.ErrorContains(t, job.checkTrust(v), "not authorized")
}
