#!/usr/bin/env bash
# s3mini 1.0.2 cannot store more than 8 MiB with `putAnyObject` in `rclone serve s3` 1.73.3, while small objects work. rclone begins an
# upload in parts with status 200 and an id, but calls that answer <InitiateMultipartUpload>, where Amazon says
# <InitiateMultipartUploadResult>. The S3 client in rclone itself does not mind; s3mini throws the id away. Seen:
#   1 MiB: stored
#   9 MiB: [s3mini] Failed to create multipart upload: {"InitiateMultipartUpload":{"Bucket":"bucket","Key":"9","UploadId":"1"}}
#   9 MiB in parts, by rclone as client: stored
# Needs micromamba. Exits 0 while that is so.
set -euo pipefail
dir=$(mktemp -d)
trap 'kill "${server:-}" 2>/dev/null || true; rm -rf "$dir"' EXIT
cd "$dir"
npm init -y >/dev/null
npm install --no-audit --no-fund s3mini@1.0.2 >/dev/null 2>&1
micromamba create -y -q -p "$dir/env" -c conda-forge rclone=1.73.3 >/dev/null
port=$(node -e "const s = net.createServer().listen(0, '127.0.0.1', () => { console.log(String(s.address().port)); s.close() })")
mkdir -p data/bucket
env/bin/rclone serve s3 --addr "127.0.0.1:$port" --auth-key someone,only-for-this data >log 2>&1 &
server=$!
curl -s -o /dev/null --noproxy '*' --retry 60 --retry-delay 1 --retry-connrefused "http://127.0.0.1:$port/"
cat >try.mjs <<'JS'
import { S3mini } from 's3mini'
const endpoint = `http://127.0.0.1:${process.argv[2]}/bucket`
const s3 = new S3mini({ endpoint, region: 'us-east-1', accessKeyId: 'someone', secretAccessKey: 'only-for-this' })
const put = (mib) => s3.putAnyObject(String(mib), Buffer.alloc(mib << 20)).then(() => 'stored', (error) => error.message)
const [small, large] = [await put(1), await put(9)]
console.log(`1 MiB: ${small}\n9 MiB: ${large}`)
process.exit(small === 'stored' && large.includes('{"InitiateMultipartUpload":') ? 0 : 1)
JS
node try.mjs "$port"
head -c $((9 << 20)) /dev/zero >large
env -u AWS_CA_BUNDLE env/bin/rclone copyto -q large :s3:bucket/large --s3-provider Other --s3-endpoint "http://127.0.0.1:$port" \
  --s3-access-key-id someone --s3-secret-access-key only-for-this --s3-upload-cutoff 5M
cmp large data/bucket/large
echo '9 MiB in parts, by rclone as client: stored'
