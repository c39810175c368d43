package buildinfo

// archived is replaced with the commit by git archive; see .gitattributes.
const archived = "$Format:%H$"
