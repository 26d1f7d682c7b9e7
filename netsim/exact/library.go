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

// gossipShortcuts are as shortcuts, for files of gossipModule. A program is exact without them.
var gossipShortcuts = []Patch{
	{
		Name: "decoder-known", File: "util.go",
		Why:  "each message gets a new decoder, which studies its type anew",
		find: "func decode(buf []byte, out any) error {\n",
		with: codecCode + "\nfunc decode(buf []byte, out any) error {\n\tif exactDecode(buf, out) {\n\t\treturn nil\n\t}\n",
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
