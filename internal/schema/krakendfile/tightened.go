package krakendfile

// Tightened runs rules that an earlier release did not have. What they find is a fault
// for a check or a push. A configuration that is read [ToRun] may have been serving
// before the upgrade, so there it goes to Tolerated, and the configuration starts.
func (f *File) Tightened(rules func()) {
	before := len(f.Faults)
	rules()
	if f.use == ToRun {
		f.Tolerated = append(f.Tolerated, f.Faults[before:]...)
		f.Faults, f.Tolerated = f.Faults[:before], f.Tolerated[:min(len(f.Tolerated), MaxFaults)]
	}
}

// Refuse reports one fault of a [File.Tightened] rule.
func (f *File) Refuse(path, format string, args ...any) {
	f.Tightened(func() { f.Fault(StageSchema, path, format, args...) })
}
