package shellcmd

// EntryPoint is the text of a command that runs the entry point of its job's image.
const EntryPoint = "(entry point)"

// ImageVar names the image in which a command runs. It is not set for other commands.
const ImageVar = "MESHNODE_IMAGE"

// ImageDigestVar has the digest of that image, which is part of the keys of meshnode.cache.
const ImageDigestVar = "MESHNODE_IMAGE_DIGEST"
