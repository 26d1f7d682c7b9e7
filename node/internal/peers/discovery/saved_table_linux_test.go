package discovery

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

func TestTablesAreSavedOnceAfterAFullDisk(t *testing.T) {
	v := &verified.View{Roster: clustertest.Roster()}
	// Each function opens a table, changes it, and returns its save method.
	for name, change := range map[string]func(t *testing.T, path string) func() error{
		"addresses": func(t *testing.T, path string) func() error {
			b, err := OpenAddressBook(path)
			require.NoError(t, err)
			b.Learn(join.Address{Member: 1, Host: "192.0.2.1", Bulk: 7947}, false)
			return b.Save
		},
		"absences": func(t *testing.T, path string) func() error {
			a := &Absences{}
			require.NoError(t, a.Open(path))
			a.put(absence{Member: 1})
			return a.Save
		},
		"descriptions": func(t *testing.T, path string) func() error {
			d := &directory{entries: map[envelope.Key]directoryEntry{}}
			require.NoError(t, d.open(path))
			d.update(v.Roster.Members[1].Key, func(e *directoryEntry) { e.given = "192.0.2.1" })
			return func() error { return d.save(v) }
		},
		"relays": func(t *testing.T, path string) func() error {
			l := &LastRelays{cluster: clustertest.State(t, v), byMember: map[member.Index]lastRelays{v.Self: {Relays: []member.Index{1}}}}
			require.NoError(t, l.open(path))
			l.ForgetOwn()
			return l.save
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, fill := durabletest.Disk(t, "64k")
			path := filepath.Join(dir, name)
			save := change(t, path)
			fill()
			require.ErrorIs(t, save(), syscall.ENOSPC)

			require.NoError(t, os.Remove(filepath.Join(dir, "filler")))
			require.NoError(t, save())
			require.NoError(t, os.Remove(path), "the failed write was not retried")
			require.NoError(t, save())
			require.NoFileExists(t, path, "an unchanged table was written again")
		})
	}
}
