// Package executable tells from the start of a program's file what a machine needs to run it.
package executable

import (
	"bytes"
	"path"
	"strings"
)

// HeadBytes is how much of a file Of looks at: the name of a loader stands in the first page.
const HeadBytes = 4 << 10

// A Program is what the start of its file says. What is not known is empty.
type Program struct {
	Interpreter string // of a script: "/usr/bin/env"
	Looks       string // what an interpreter env looks for: "python3"
	Windows     bool   // the line that names it ends as on Windows
	Platform    string // of machine code: "linux/arm64", "windows" or "darwin"
	Loader      string // that machine code is started with, unless it is static: "/lib/ld-musl-aarch64.so.1"
}

// RunsOn reports whether a machine such as "linux/arm64" runs machine code, as far as is known. Most
// processors of 64 bits run what is for their older ones.
func (p Program) RunsOn(platform string) bool {
	older := map[string]string{"linux/amd64": "linux/386", "linux/arm64": "linux/arm"}[platform]
	return p.Platform == "" || p.Platform == platform || p.Platform == older
}

// Of reads the start of an executable file.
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
