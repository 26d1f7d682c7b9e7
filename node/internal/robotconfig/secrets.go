package robotconfig

// rememberSecrets makes the node redact the secrets of a version, before any program can receive them.
// It adds those of both slots again, so that the node forgets only secrets that are out of use.
func (sv *Service) rememberSecrets(next *version) {
	var all []string
	for _, v := range []*version{sv.current(), next, sv.slots[sv.activeSlot().Other()].Load()} {
		if v == nil {
			continue
		}
		for _, x := range v.programs {
			for _, name := range x.secrets {
				all = append(all, x.plain[name])
			}
		}
	}
	sv.Cluster.Secrets.Add(all...)
}
