package discovery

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
	b, err := OpenAddressBook(filepath.Join(t.TempDir(), "peers"))
	require.NoError(t, err)
	for _, i := range []member.Index{7, 2, 9, 0} {
		b.Learn(at(i, here), true)
	}
	b.Learn(at(2, there), false)
	b.Learn(at(7, there), true)
	clear(b.All()) // All returns a copy
	require.NoError(t, b.Save())

	b, err = OpenAddressBook(b.file.path)
	require.NoError(t, err)
	want := []join.Address{at(0, here), at(2, there), at(7, here), at(9, here)}
	require.Equal(t, want, b.All())
	require.Equal(t, want[:2], b.upTo(2))
	got, _ := b.Lookup(2)
	require.Equal(t, want[1], got)
	_, known := b.Lookup(3)
	require.False(t, known)
}

func TestAddressBookKeepsAMembersAddressRatherThanThisNodes(t *testing.T) {
	b, err := OpenAddressBook(filepath.Join(t.TempDir(), "peers"))
	require.NoError(t, err)
	b.isOwn = func(addr string) bool { return addr == "192.168.55.1:7947" }
	shared := join.Address{Member: 1, Host: "10.0.0.7", Bulk: 7947}
	b.Learn(shared, false)
	b.Learn(join.Address{Member: 1, Host: "192.168.55.1", Bulk: 7947}, false)
	require.Equal(t, []join.Address{shared}, b.All())
}
