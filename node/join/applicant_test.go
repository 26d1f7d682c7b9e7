package join

import (
	"io/fs"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

func TestAnApplicantCannotReplaceItsKeys(t *testing.T) {
	b, err := OpenBook(t.TempDir())
	require.NoError(t, err)
	laptop, keys := envelope.Key{1}, Applicant{Operator: envelope.Key{2}}
	require.NoError(t, b.save(&Entry{Invite: *invite(t, 1, time.Now().Add(time.Hour)), Used: []envelope.Key{laptop}}))

	require.ErrorIs(t, b.Apply(envelope.Key{9}, keys), fs.ErrNotExist)
	require.NoError(t, b.Apply(laptop, keys))
	require.NoError(t, b.Apply(laptop, keys), "a retry")
	require.Error(t, b.Apply(laptop, Applicant{Operator: keys.Operator, Owner: envelope.Key{3}}))
	all, err := b.Entries()
	require.NoError(t, err)
	require.Equal(t, &keys, all[0].Applicant)
}
