// Package vector checks encoded documents against golden test vectors. Only tests use it.
//
// A vector is a text file in the test's testdata. Its first line is "expect:" and a description,
// followed by the document's bytes in hexadecimal. Other implementations can read the file, and any
// format change shows up in it. Run a test with -update to write the files, and then review the
// diff. The vectors of released formats must never change.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package vector

import (
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write golden vectors instead of comparing with them")

const width = 64 // hexadecimal digits on one line

// Check compares the bytes in got with the test vector in testdata/name.txt. The vector's
// description must equal the string given as expect. Check returns the vector's bytes.
func Check(t testing.TB, name, expect string, got []byte) []byte {
	t.Helper()
	path := filepath.Join("testdata", name+".txt")
	if *update {
		write(t, path, expect, got)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("%v; run the test with -update to write it", err)
	}
	head, body, _ := strings.Cut(string(file), "\n")
	want, err := hex.DecodeString(strings.ReplaceAll(body, "\n", ""))
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	if head != "expect: "+expect {
		t.Fatalf("%s says %q, want %q", path, head, "expect: "+expect)
	}
	if string(want) != string(got) {
		t.Fatalf("%s: the encoding has changed; robots in the field could not read it\nwant %x\ngot  %x", path, want, got)
	}
	return want
}

func write(t testing.TB, path, expect string, got []byte) {
	t.Helper()
	var b strings.Builder
	b.WriteString("expect: " + expect + "\n")
	for h := hex.EncodeToString(got); h != ""; {
		n := min(width, len(h))
		b.WriteString(h[:n] + "\n")
		h = h[n:]
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
