// Package executable determines from a program's file header what a machine needs to run it.
package executable

import (
	"bytes"
	"path"
	"strings"
)

// HeadBytes is how much of a file Of inspects. The name of the loader is in the first page.
const HeadBytes = 4 << 10

// A Program holds the information in an executable file's header. Unknown fields are empty.
type Program struct {
	Interpreter string // from a script's #! line: "/usr/bin/env"
	Looks       string // the program that env looks up: "python3"
	Windows     bool   // the #! line ends in CRLF
	Platform    string // for a binary: "linux/arm64", "windows" or "darwin"
	Loader      string // dynamic loader, empty for a static binary: "/lib/ld-musl-aarch64.so.1"
}

// RunsOn reports whether p can run on a platform such as "linux/arm64". It returns true if p's
// platform is unknown. It assumes that 64-bit processors run the matching 32-bit programs, as most
// do.
func (p Program) RunsOn(platform string) bool {
	older := map[string]string{"linux/amd64": "linux/386", "linux/arm64": "linux/arm"}[platform]
	return p.Platform == "" || p.Platform == platform || p.Platform == older
}

// Of parses the first bytes of an executable file.
func Of(head []byte) Program {
	if line, ok := bytes.CutPrefix(head, []byte("#!")); ok {
		line, _, _ = bytes.Cut(line, []byte("\n"))
		p := Program{Windows: bytes.HasSuffix(line, []byte("\r"))}
		for i, word := range strings.Fields(string(line)) {
			if i == 0 {
				p.Interpreter = word
			} else if path.Base(p.Interpreter) == "env" && word[0] != '-' && !strings.Contains(word, "=") {
				p.Looks = word
				break
			}
		}
		return p
	}
	for magic, os := range map[string]string{"MZ": "windows", "\xcf\xfa\xed\xfe": "darwin", "\xca\xfe\xba\xbe": "darwin"} {
		if bytes.HasPrefix(head, []byte(magic)) {
			return Program{Platform: os}
		}
	}
	return ofELF(head)
}
