package main

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/api"
)

const (
	drillSchema = "starling.drill/v1"
	drillStamp  = "20060102-150405"
)

// A drillRecord is what came of a drill. It lies in the folder drills of the operator's home, and beside it, as
// NAME.sig, the ed25519 signature of the operator's key over drillSchema, a zero byte, and the file.
type drillRecord struct {
	Schema    string       `json:"schema"`
	Swarm     string       `json:"swarm"`
	Drill     string       `json:"drill"`
	Simulated bool         `json:"simulated"`
	Time      time.Time    `json:"time"`
	Rule      string       `json:"rule"`
	Seen      []string     `json:"seen"`
	Passed    bool         `json:"passed"`
	Key       envelope.Key `json:"key"`
}

func (d *drillRecord) result() string {
	text := map[bool]string{true: "passed", false: "FAILED"}[d.Passed]
	if d.Simulated {
		text += " in the simulator"
	}
	return text
}

func drillSigned(file []byte) []byte { return append([]byte(drillSchema+"\x00"), file...) }

// save returns the record's path. It replaces none.
func (d *drillRecord) save(h home, key ed25519.PrivateKey) (string, error) {
	d.Key = envelope.KeyOf(key)
	data, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return "", err
	}
	data = append(data, '\n')
	path := h.path("drills", fmt.Sprintf("%s-%s-%.4s.json", d.Time.Format(drillStamp), d.Drill, manifest.Sum(data)))
	if err := errors.Join(os.MkdirAll(h.path("drills"), 0o700), writeFile(path+".sig", ed25519.Sign(key, drillSigned(data)), 0o644)); err != nil {
		return "", err
	}
	return path, writeFile(path, data, 0o644)
}

// listedDrills is what drill ls says.
type listedDrills struct {
	Schema   string        `json:"schema"`
	Drills   []drillRecord `json:"drills"`
	Unsigned []string      `json:"unsigned"` // files that this operator's key does not vouch for
}

func (c *cli) drillList() *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the records of drills on this laptop, and verify their signatures",
		Example: `  starling drill ls
  starling drill ls --json
  starling drill ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			h, err := c.home()
			if err != nil {
				return err
			}
			out, err := h.drills()
			if err != nil {
				return err
			}
			if err := c.answer(out, func() { c.sayDrills(out) }); err != nil || len(out.Unsigned) == 0 {
				return err
			}
			return outcome{api.BadSignature}
		},
	}
}

func (h home) drills() (*listedDrills, error) {
	sealed, err := readKeyFile(h.path("keys", "operator.key"))
	if err != nil {
		return nil, problem(api.Refused, "on the operator's laptop: starling drill ls", "records are verified by the operator's key: %v", err)
	}
	key, _, err := trust.PublicOf(sealed)
	if err != nil {
		return nil, err
	}
	files, err := os.ReadDir(h.path("drills"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	out := &listedDrills{"starling.drills/v1", []drillRecord{}, []string{}}
	for _, f := range files {
		path := h.path("drills", f.Name())
		if filepath.Ext(path) != ".json" {
			continue
		}
		var d drillRecord
		data, err := os.ReadFile(path)
		sig, unsigned := os.ReadFile(path + ".sig")
		if errors.Join(err, unsigned, json.Unmarshal(data, &d)) != nil || !ed25519.Verify(key[:], drillSigned(data), sig) {
			out.Unsigned = append(out.Unsigned, path)
		} else {
			out.Drills = append(out.Drills, d)
		}
	}
	return out, nil
}

func (c *cli) sayDrills(all *listedDrills) {
	rows := [][]string{{"WHEN", "DRILL", "RESULT"}}
	for _, d := range all.Drills {
		rows = append(rows, []string{d.Time.Local().Format(time.DateTime), d.Drill, d.result()})
	}
	c.table(rows)
	for _, path := range all.Unsigned {
		c.say("%s is changed, or not signed by this operator's key", path)
	}
	if len(all.Drills) == 0 {
		c.next("starling drill --help")
	}
}
