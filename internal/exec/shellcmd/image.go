package shellcmd

// EntryPoint is the text of a command that runs the entry point of its job's image.
const EntryPoint = "(entry point)"

// ImageVar names the image in which a command runs. It is not set for other commands.
const ImageVar = "MESHNODE_IMAGE"
