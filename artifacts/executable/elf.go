package executable

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"io"
	"strings"
)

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
