#!/bin/bash
# images.sh FOLDER RUNTIME REPOSITORY DIST NODE NATS [EARLIER]: packs the node's images into FOLDER/images.tar. They share one layer, which has
# the Dockerfile's layout on busybox and this machine's glibc. EARLIER is the package of a release, which becomes weir:earlier.
set -euo pipefail
folder=$1 runtime=$2 repository=$3 dist=$4 node=$5 nats=$6 earlier=${7:-}
root=$folder/root home=$folder/root/opt/weir
mkdir -p "$root"/{bin,etc,usr/bin,usr/local/bin,var/lib/weir} "$home" "$folder/archive"
mkdir -m 1777 "$root/tmp"
chown 1000:1000 "$root/var/lib/weir"
cp "$runtime/bin/busybox" "$root/bin"
for tool in sh sleep test touch rm cat grep mv od sed; do ln -s busybox "$root/bin/$tool"; done
ln -s /bin/busybox "$root/usr/bin/env"
for program in "$node" "$nats" /usr/sbin/nft; do
  cp "$program" "$root/usr/local/bin"
  for library in $(ldd "$program" | grep -o '/[^ ]*'); do cp -L --parents "$library" "$root"; done
done
# Without its cache, the loader finds no library outside the standard directories, such as those of a newer GCC.
cp --parents /etc/ld.so.cache "$root"
main=/opt/weir/dist/apps/cli/main.js
printf '#!/bin/sh\nexec node %s "$@"\n' $main >"$root/usr/local/bin/weir"
chmod +x "$root/usr/local/bin/weir"
cp -r "$dist" "$home/dist"
cd "$repository"
cp package.json test/conformance/kubernetes/{mesh/{shop,store},several-nodes/{caller,server,vault,visitor}}.ts "$home"
jq -r '.packages | del(."") | map_values(select(.dev != true)) | keys[]' package-lock.json |
  tar -c --ignore-failed-read --exclude='*.d.ts' --exclude='*.map' -T - 2>/dev/null | tar -x -C "$home"
chmod -R a+rX "$root"

cd "$folder/archive"
layers='[]' digests='[]'
add_layer() {
  tar -C "$root" -cf "$1" .
  layers=$(jq --arg name "$1" '. + [$name]' <<<"$layers")
  digests=$(jq --arg digest "sha256:$(sha256sum "$1" | cut -c-64)" '. + [$digest]' <<<"$digests")
}
add_layer layer.tar
image() {
  jq -n --argjson digests "$digests" --args '{ architecture: "amd64", os: "linux", rootfs: { type: "layers", diff_ids: $digests }, config: {
    User: "1000:1000", Entrypoint: $ARGS.positional, Env: ["PATH=/usr/local/bin:/bin", "WEIR_STATE_DIR=/var/lib/weir"] } }' -- "${@:2}" >"${1/:/-}.json"
  jq -n --arg name "$1" --arg config "${1/:/-}.json" --argjson layers "$layers" '{ Config: $config, RepoTags: [$name], Layers: $layers }'
}
{
  image weir:test node --disable-sigusr1 $main
  image nats:2.15.4-alpine nats-server
  image pause:test sleep 99999999
  image idle:test sh -c 'trap exit TERM; sleep 99999999 & wait'
  image shop:test node /opt/weir/shop.ts
  image store:test node /opt/weir/store.ts
  image caller:test node /opt/weir/caller.ts
  image server:test node /opt/weir/server.ts
  if [ -n "$earlier" ]; then
    rm -r "$root"
    mkdir -p "$home"
    cp -r "$earlier"/{dist,package.json} "$home"
    # This marker hides the files of the layer below.
    touch "$home/dist/.wh..wh..opq"
    chmod -R a+rX "$root"
    add_layer earlier.tar
    image weir:earlier node --disable-sigusr1 $main
  fi
} | jq -s . >manifest.json
tar -cf ../images.tar -- *
rm -r "$root" "$folder/archive"
