#!/usr/bin/env bash
# s3mini 1.0.2 stores and reads objects in a folder such as `Photos (2024)/`, but cannot list that folder: the server says that the
# signature is wrong, as if the keys were. S3 wants ! ' ( ) * escaped in what is signed. s3mini does so in the names of objects, and
# not in the query, where the prefix goes. Seen with MinIO 2025-01-20:
#   Photos 2024/: read x, listed Photos 2024/a.jpg
#   Photos (2024)/: read x, listed S3 returned 403 – SignatureDoesNotMatch
# Needs micromamba. Exits 0 while that is so.
set -euo pipefail
dir=$(mktemp -d)
trap 'kill "${server:-}" 2>/dev/null || true; rm -rf "$dir"' EXIT
cd "$dir"
npm init -y >/dev/null
npm install --no-audit --no-fund s3mini@1.0.2 >/dev/null 2>&1
micromamba create -y -q -p "$dir/env" -c conda-forge minio-server=2025.01.20.14.49.07 >/dev/null
port=$(node -e "const s = net.createServer().listen(0, '127.0.0.1', () => { console.log(String(s.address().port)); s.close() })")
MINIO_BROWSER=off MINIO_UPDATE=off MINIO_ROOT_USER=someone MINIO_ROOT_PASSWORD=only-for-this \
  env/bin/minio server --certs-dir certs --address "127.0.0.1:$port" data >log 2>&1 &
server=$!
curl -sf -o /dev/null --noproxy '*' --retry 60 --retry-delay 1 --retry-connrefused "http://127.0.0.1:$port/minio/health/cluster"
cat >try.mjs <<'JS'
import { S3mini } from 's3mini'
const endpoint = `http://127.0.0.1:${process.argv[2]}/bucket`
const s3 = new S3mini({ endpoint, region: 'us-east-1', accessKeyId: 'someone', secretAccessKey: 'only-for-this' })
await s3.createBucket()
async function listed(folder) {
  await s3.putObject(`${folder}a.jpg`, 'x')
  const list = await s3.listObjects('/', folder).then(([{ Key }]) => Key, (error) => error.message)
  console.log(`${folder}: read ${await s3.getObject(`${folder}a.jpg`)}, listed ${list}`)
  return list
}
const [plain, odd] = [await listed('Photos 2024/'), await listed('Photos (2024)/')]
process.exit(plain === 'Photos 2024/a.jpg' && odd.includes('SignatureDoesNotMatch') ? 0 : 1)
JS
node try.mjs "$port"
