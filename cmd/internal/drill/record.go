// Package drill observes a swarm during a failure drill, and keeps signed records of the results.
package drill

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// Schema identifies a Record in JSON.
	Schema = "starling.drill/v1"
	// TimeLayout is the format of times in file names and versions.
	TimeLayout = "20060102-150405"
)

// Record is the result of a drill. It is stored in drills/ in the swarm directory. NAME.sig next to
// it holds the operator's Ed25519 signature over Schema, a zero byte and the file.
type Record struct {
	Schema    string       `json:"schema"`
	Swarm     string       `json:"swarm"`
	Drill     string       `json:"drill"` // "revert" for the rollback drill
	Simulated bool         `json:"simulated"`
	Time      time.Time    `json:"time"`
	Rule      string       `json:"rule"`
	Seen      []string     `json:"seen"`
	Passed    bool         `json:"passed"`
	Key       envelope.Key `json:"key"`
}

// Result returns the verdict as text.
func (d *Record) Result() string {
	text := map[bool]string{true: "passed", false: "FAILED"}[d.Passed]
	if d.Simulated {
		text += " in the simulator"
	}
	return text
}

func signedBytes(file []byte) []byte { return append([]byte(Schema+"\x00"), file...) }

// Save signs and writes the record, and returns its path. It never replaces another record.
func (d *Record) Save(h swarmdir.Dir, key ed25519.PrivateKey) (string, error) {
	d.Key = envelope.KeyOf(key)
	data, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return "", err
	}
	data = append(data, '\n')
	path := h.Path("drills", fmt.Sprintf("%s-%s-%.4s.json", d.Time.Format(TimeLayout), d.Drill, manifest.Sum(data)))
	if err := errors.Join(durable.MkdirAll(h.Path("drills"), 0o700), safefile.Write(path+".sig", ed25519.Sign(key, signedBytes(data)), 0o644)); err != nil {
		return "", err
	}
	return path, safefile.Write(path, data, 0o644)
}

// List is the output of "starling drill ls".
type List struct {
	Schema   string   `json:"schema"`
	Drills   []Record `json:"drills"`
	Unsigned []string `json:"unsigned"` // files without a valid signature by this operator's key
}

// Load reads the records in a swarm directory, and verifies their signatures.
func Load(h swarmdir.Dir) (*List, error) {
	sealed, err := keystore.ReadFile(h.KeyFile(trust.RoleOperator))
	if err != nil {
		return nil, problem.New(api.Refused, "on the operator's laptop, run: starling drill ls", "cannot verify drill records without the operator key: %v", err)
	}
	key, _, err := trust.PublicOf(sealed)
	if err != nil {
		return nil, err
	}
	files, err := os.ReadDir(h.Path("drills"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	out := &List{"starling.drills/v1", []Record{}, []string{}}
	for _, f := range files {
		path := h.Path("drills", f.Name())
		if filepath.Ext(path) != ".json" {
			continue
		}
		var d Record
		data, err := os.ReadFile(path)
		sig, unsigned := os.ReadFile(path + ".sig")
		if errors.Join(err, unsigned, json.Unmarshal(data, &d)) != nil || !ed25519.Verify(key[:], signedBytes(data), sig) {
			out.Unsigned = append(out.Unsigned, path)
		} else {
			out.Drills = append(out.Drills, d)
		}
	}
	return out, nil
}

// Add records an observation and returns it as a line of text. The drill passes only if good was
// true for every observation.
func (d *Record) Add(good bool, format string, args ...any) string {
	text := map[bool]string{true: "yes  ", false: "NO   "}[good] + fmt.Sprintf(format, args...)
	d.Seen, d.Passed = append(d.Seen, text), d.Passed && good
	return text
}
