package config

import "time"

// Audit limits the audit log, which voters, base stations and operators' laptops keep. Beyond its
// first 64 MiB, the log does not grow into the last 10% of the disk.
type Audit struct {
	// Size is the size of the log, beyond which the oldest records are deleted. The default is 5% of
	// the disk, and at least 64 MiB.
	Size Bytes `yaml:"size"`
	// Keep is how long you need the records, such as 730d. The node warns six months before it must
	// delete younger records. It deletes no record because of its age. The default is 3650d.
	Keep time.Duration `yaml:"keep"`
}

// The minimums catch a wrong unit, which would delete the records or silence the warning.
const minAuditSize, minAuditKeep = Bytes(16 << 20), 24 * time.Hour

func (a *Audit) faults() (all faults) {
	if a.Size != 0 && a.Size < minAuditSize {
		all.bad("audit/size", "audit.size: %s is too small: expected at least %s, such as 10GiB", a.Size, minAuditSize)
	}
	if a.Keep != 0 && a.Keep < minAuditKeep {
		all.bad("audit/keep", "audit.keep: %s is too short: expected at least one day, such as 730d", a.Keep)
	}
	return all
}
