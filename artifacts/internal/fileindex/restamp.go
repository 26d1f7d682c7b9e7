package fileindex

import (
	"encoding/binary"
	"maps"
	"os"
	"slices"

	"github.com/starling-swarm/starling/artifacts/durable"
)

// restampSuffix ends the name of the file, beside an index, that replaces some of its stamps. It holds pairs
// of the indexed and the present stamp. A damaged pair matches no file, and Save removes all pairs.
const restampSuffix = ".touched"

func loadRestamps(path string) map[Stamp]Stamp {
	all := map[Stamp]Stamp{}
	data, _ := os.ReadFile(path + restampSuffix) // without it, the touched files are read again
	for ; len(data) >= 16; data = data[16:] {
		if from := Stamp(binary.BigEndian.Uint64(data)); from != 0 {
			all[from] = Stamp(binary.BigEndian.Uint64(data[8:]))
		}
	}
	return all
}

// Restamp records that files have new stamps and the same content, without rewriting the index at path.
// The parameter changes maps each previous stamp to the present one.
func Restamp(path string, changes map[Stamp]Stamp) error {
	all, rest := loadRestamps(path), maps.Clone(changes)
	for indexed, previous := range all {
		if present, ok := changes[previous]; ok {
			all[indexed] = present
			delete(rest, previous)
		}
	}
	maps.Copy(all, rest)
	var data []byte
	for _, indexed := range slices.Sorted(maps.Keys(all)) {
		data = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(data, uint64(indexed)), uint64(all[indexed]))
	}
	return durable.WriteFile(path+restampSuffix, data, 0o600)
}
