// Package executable determines from a program's file header what a machine needs to run it.
package executable

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"io"
	"path"
	"slices"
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

// platforms maps ELF machine types to GOOS/GOARCH.
var platforms = map[elf.Machine]string{
	elf.EM_X86_64: "linux/amd64", elf.EM_386: "linux/386", elf.EM_AARCH64: "linux/arm64", elf.EM_ARM: "linux/arm",
	elf.EM_RISCV: "linux/riscv64", elf.EM_PPC64: "linux/ppc64le", elf.EM_S390: "linux/s390x", elf.EM_LOONGARCH: "linux/loong64",
}

// ofELF returns the platform and the loader of an ELF file, as far as head contains them.
func ofELF(head []byte) Program {
	if len(head) < binary.Size(elf.Header64{}) || !bytes.HasPrefix(head, []byte(elf.ELFMAG)) {
		return Program{}
	}
	var order binary.ByteOrder = binary.LittleEndian
	if elf.Data(head[elf.EI_DATA]) == elf.ELFDATA2MSB {
		order = binary.BigEndian
	}
	p := Program{Platform: platforms[elf.Machine(order.Uint16(head[18:]))]} // e_machine
	f, err := elf.NewFile(bytes.NewReader(loadable(head, order)))
	if err != nil {
		return p // the program headers are damaged or lie beyond head
	}
	for _, segment := range f.Progs {
		if segment.Type != elf.PT_INTERP {
			continue
		}
		if name, err := io.ReadAll(segment.Open()); err == nil && uint64(len(name)) == segment.Filesz {
			p.Loader = strings.TrimRight(string(name), "\x00")
		}
		break
	}
	return p
}

// loadable returns a copy of head, the first bytes of an ELF file, that is adjusted for
// elf.NewFile. Linux ignores the ELF version and the section table, which lies at the end of the
// file, but elf.NewFile can fail because of either. loadable overwrites these header fields to
// prevent such failures.
func loadable(head []byte, order binary.ByteOrder) []byte {
	head = bytes.Clone(head)
	order.PutUint32(head[20:], uint32(elf.EV_CURRENT)) // e_version
	shoff, shnum := head[32:36], head[48:50]
	if elf.Class(head[elf.EI_CLASS]) == elf.ELFCLASS64 {
		shoff, shnum = head[40:48], head[60:62]
	}
	clear(shoff)
	clear(shnum)
	return head
}

// Linked lists the shared libraries that an ELF file needs, and where its loader looks for them.
type Linked struct {
	Needs []string // their names: "libssl.so.3"
	// Search lists the directories in RPATH and RUNPATH. A relative path such as "../lib" starts at
	// the file's own directory ($ORIGIN). An absolute path refers to the machine.
	Search []string
	// Runpath means that Search applies only to Needs. An RPATH also applies to their dependencies.
	Runpath bool
	// Versions maps libraries to the symbol versions that they must define: "GLIBC_2.38".
	Versions map[string][]string
}

// systemLibraries lists the name prefixes of the C and compiler runtime libraries, which every
// system has.
var systemLibraries = []string{"libc.so.", "libm.so.", "libpthread.so.", "libdl.so.", "librt.so.", "libutil.so.", "libresolv.so.",
	"libgcc_s.so.", "libstdc++.so.", "ld-linux", "ld-musl", "ld64.so.", "libc.musl-"}

// IsEverywhere reports whether every Linux system has the library.
func IsEverywhere(library string) bool {
	return slices.ContainsFunc(systemLibraries, func(begin string) bool { return strings.HasPrefix(library, begin) })
}
