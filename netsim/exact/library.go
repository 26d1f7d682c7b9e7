package exact

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// gossipModule is the one library that has shortcuts.
const gossipModule = "github.com/hashicorp/memberlist"

//go:embed codec.go.txt
var codecCode string

//go:embed packets.go.txt
var packetsCode string

// gossipShortcuts are as shortcuts, for files of gossipModule. A program is exact without them.
var gossipShortcuts = []Patch{
	{
		Name: "decoder-known", File: "util.go",
		Why:  "each message gets a new decoder, which studies its type anew",
		find: "func decode(buf []byte, out any) error {\n",
		with: codecCode + packetsCode + "\nfunc decode(buf []byte, out any) error {\n\tif exactDecode(buf, out) {\n\t\treturn nil\n\t}\n",
	},
	{
		Name: "encoder-known", File: "util.go",
		Why:  "the same for encoders",
		find: "\tbuf := bytes.NewBuffer(nil)\n\tbuf.WriteByte(uint8(msgType))\n",
		with: "\tif buf := exactEncode(msgType, in); buf != nil {\n\t\treturn buf, nil\n\t}\n" +
			"\tbuf := bytes.NewBuffer(nil)\n\tbuf.WriteByte(uint8(msgType))\n",
	},
	{
		Name: "packed-in-vain", File: "net.go",
		Why:  "each probe is compressed, comes out longer, and is sent as it was",
		find: "\tif m.config.EnableCompression {\n\t\tbuf, err := compressPayload(msg, ",
		with: "\tif m.config.EnableCompression && exactMayShrink(msg) {\n\t\tbuf, err := compressPayload(msg, ",
	},
	{
		Name: "packed-known", File: "util.go",
		Why:  "the same news go to several members",
		find: "\tvar buf bytes.Buffer\n\tcompressor := ",
		with: "\tif kept := exactPacked.recall(inp); kept != nil {\n\t\treturn encode(compressMsg, &compress{Algo: lzwAlgo, Buf: kept.bytes}, msgpackUseNewTimeFormat)\n\t}\n\tvar buf bytes.Buffer\n\tcompressor := ",
	},
	{
		Name: "packed-made", File: "util.go",
		Why:  "where they are compressed for the first",
		find: "\t// Create a compressed message\n",
		with: "\texactNotePacked(inp, buf.Bytes())\n",
	},
	{
		Name: "unpacked-known", File: "util.go",
		Why:  "each unpacks what another has just packed",
		find: "\t// Create a uncompressor\n",
		with: "\tif kept := exactUnpacked.recall(c.Buf); kept != nil {\n\t\treturn kept.bytes, nil\n\t}\n",
	},
	{
		Name: "packed-import", File: "util.go",
		Why:  "what the edits above need",
		find: "\t\"io\"\n",
		with: "\t\"io\"\n\t\"hash/crc32\"\n\t\"sync/atomic\"\n",
	},
	{
		Name: "name-shared", File: "state.go",
		Why:  "each member has its own copy of everybody's name and address",
		find: "\t\tstate = &nodeState{\n",
		with: "\t\ta.Node, a.Addr = exactShared([]byte(a.Node)).text, exactShared(a.Addr).bytes\n\t\tstate = &nodeState{\n",
	},
	{
		Name: "nothing-to-tell", File: "state.go",
		Why:  "members are drawn before it turns out that there is nothing to tell them",
		find: "func (m *Memberlist) gossip() {\n",
		with: "func (m *Memberlist) gossip() {\n\tif d, ok := m.config.Delegate.(interface{ NumQueued() int }); ok && d.NumQueued()+m.broadcasts.NumQueued() == 0 {\n\t\treturn\n\t}\n",
	},
	{
		Name: "bounds-once", File: "queue.go",
		Why:  "each look into the queue allocates its two bounds",
		find: "\tminTr, maxTr := q.getTransmitRange()\n",
		with: "\tminTr, maxTr := q.getTransmitRange()\n\tbounds := new([2]limitedBroadcast)\n\tgreaterOrEqual, lessThan := &bounds[0], &bounds[1]\n",
	},
	{
		Name: "bounds-lower", File: "queue.go",
		Why:  "the first of them",
		find: "greaterOrEqual := &limitedBroadcast{",
		with: "*greaterOrEqual = limitedBroadcast{",
	},
	{
		Name: "bounds-upper", File: "queue.go",
		Why:  "the second",
		find: "lessThan := &limitedBroadcast{",
		with: "*lessThan = limitedBroadcast{",
	},
	{
		Name: "sealed-in-place", File: "security.go",
		Why:  "a packet is sealed into new memory, and then copied to where there is room for it",
		find: "gcm.Seal(nil, nonce, src, data)",
		with: "gcm.Seal(dst.AvailableBuffer(), nonce, src, data)",
	},
	{
		Name: "nonce-in-place", File: "security.go",
		Why:  "copying a nonce makes room for half a kilobyte more",
		find: "\t_, err = io.CopyN(dst, rand.Reader, nonceSize)\n",
		with: "\tdrawn := dst.AvailableBuffer()[:nonceSize]\n\t_, err = io.ReadFull(rand.Reader, drawn)\n\tdst.Write(drawn)\n",
	},
}

// libraryFlags are flags of go build that put an edited copy of gossipModule, which it writes below cache, in
// the place of the one that the module in dir has: an overlay may not touch what go has downloaded. There are
// none if that module does not have the library, has it from a vendor folder or a workspace, or in a version
// that the edits do not fit.
func libraryFlags(ctx context.Context, dir, cache string) ([]string, error) {
	ask := func(into any, args ...string) bool {
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Dir = dir
		out, err := cmd.Output()
		return err == nil && json.Unmarshal(out, into) == nil
	}
	var env struct{ GOMOD, GOWORK string }
	var library struct {
		Dir     string
		Replace any
	}
	if !ask(&env, "env", "-json", "GOMOD", "GOWORK") || env.GOWORK != "" && env.GOWORK != "off" ||
		!ask(&library, "list", "-m", "-json", gossipModule) || library.Dir == "" || library.Replace != nil {
		return nil, nil
	}
	edited, _, unfit := edit(os.DirFS(library.Dir), gossipShortcuts)
	if unfit != nil {
		return nil, nil
	}
	copied := filepath.Join(cache, "library-"+toolchain{root: library.Dir}.key(gossipShortcuts))
	if err := copyPackage(copied, library.Dir, edited); err != nil {
		return nil, fmt.Errorf("copy %s: %w", gossipModule, err)
	}
	mod, err := os.ReadFile(env.GOMOD)
	sum, err2 := os.ReadFile(strings.TrimSuffix(env.GOMOD, ".mod") + ".sum")
	if err := errors.Join(err, err2); err != nil {
		return nil, err
	}
	mod = fmt.Appendf(mod, "\nreplace %s => %q\n", gossipModule, copied)
	stem := filepath.Join(cache, "modules", fmt.Sprintf("%x", hash64(string(mod), string(sum))))
	return []string{"-modfile", stem + ".mod"}, errors.Join(writeOnce(stem+".mod", mod), writeOnce(stem+".sum", sum))
}

// copyPackage copies the package at the top of a module, with some files edited.
func copyPackage(to, from string, edited map[string][]byte) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if e.IsDir() || strings.HasSuffix(name, "_test.go") {
			continue
		}
		data, ok := edited[name]
		if !ok {
			if data, err = os.ReadFile(filepath.Join(from, name)); err != nil {
				return err
			}
		}
		if err := writeOnce(filepath.Join(to, name), data); err != nil {
			return err
		}
	}
	return nil
}
