package protocol

// LabelAccess is an automatic label of the nodes that let members enter their running scripts. A job
// with a port, a shell or a share requires it.
const LabelAccess = "meshnode/access"

// Access describes the ways into a job's running scripts. The submitter may always enter.
type Access struct {
	Port  int  `cbor:"1,keyasint,omitempty" json:"port,omitempty"`  // on which each script is to listen
	Shell bool `cbor:"2,keyasint,omitempty" json:"shell,omitempty"` // the script is an interactive shell
	// SharePort lists the members that may connect to Port, and ShareShell those that may do all that the
	// submitter may. An entry is a peer ID, or "*" for every member.
	SharePort  []string `cbor:"3,keyasint,omitempty" json:"share_port,omitempty"`
	ShareShell []string `cbor:"4,keyasint,omitempty" json:"share_shell,omitempty"`
}
