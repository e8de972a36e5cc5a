# Builds the archives, the Debian packages and their checksums into dist/, and publishes nothing.
# .ci/release runs it, and adds the wheels.
version: 2
project_name: meshnode

before:
  hooks:
    # The version is a constant in the source, so a tag must agree with it.
    - sh -c '{{ .IsSnapshot }} || grep -qxF "const Version = \"{{ .Version }}\"" api/version.go'

builds:
  - main: ./cmd/meshnode
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: [-s -w]
    mod_timestamp: "{{ .CommitTimestamp }}"
    targets: [linux_amd64_v1, linux_arm64_v8.0, linux_arm_7, linux_riscv64_rva20u64, darwin_amd64_v1, darwin_arm64_v8.0]

archives:
  - formats: [tar.gz]
    wrap_in_directory: true
    files: [LICENSE, README.md, CHANGELOG.md, docs]

nfpms:
  - formats: [deb]
    file_name_template: "{{ .ConventionalFileName }}"
    description: Leaderless peer-to-peer compute mesh
    homepage: https://github.com/meshnode/meshnode
    maintainer: The meshnode authors <maintainers@meshnode.example>
    license: Apache-2.0
    section: net
    suggests: [fuse3, python3]
    contents:
      - src: LICENSE
        dst: /usr/share/doc/meshnode/copyright
      - src: internal/cli/node/hostfix/usr.bin.meshnode
        dst: /usr/share/meshnode/usr.bin.meshnode
        file_info: {mode: 0644}
    scripts:
      postinstall: packaging/postinst
      preremove: packaging/prerm

checksum:
  name_template: checksums.txt

snapshot:
  version_template: '{{ envOrDefault "MESHNODE_VERSION" .Version }}'

changelog:
  disable: true

release:
  disable: true
