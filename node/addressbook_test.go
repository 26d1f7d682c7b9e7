package node

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

func TestAddressBookHasEachMemberOnceAndInOrder(t *testing.T) {
	at := func(i member.Index, host string) join.Address { return join.Address{Member: i, Host: host, Bulk: 7947} }
	const here, there = "192.0.2.1", "192.0.2.2"
	b, err := openAddressBook(filepath.Join(t.TempDir(), "peers"))
	require.NoError(t, err)
	for _, i := range []member.Index{7, 2, 9, 0} {
		b.learn(at(i, here), true)
	}
	b.learn(at(2, there), false)
	b.learn(at(7, there), true)
	clear(b.all()) // it is the caller's
	require.NoError(t, b.save())

	b, err = openAddressBook(b.path)
	require.NoError(t, err)
	want := []join.Address{at(0, here), at(2, there), at(7, here), at(9, here)}
	require.Equal(t, want, b.all())
	require.Equal(t, want[:2], b.upTo(2))
	got, _ := b.at(2)
	require.Equal(t, want[1], got)
	_, known := b.at(3)
	require.False(t, known)
}
