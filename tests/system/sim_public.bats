#!/usr/bin/env bats
# corral-sim reads public traces as they are downloaded, shows its guesses, and refuses doubtful ones. All rows are invented.
# shellcheck disable=SC2016 # the formats are programs for awk

setup()
{
    load helper
    cd "$BATS_TEST_TMPDIR" || return 1
    awk 'BEGIN { srand(1); for (i = 0; i < 1000; i++) print i % 3 ? 1 + int(50 * rand() * rand()) : 1 + i % 50 }' >keys
    EXPECTED=$(sim keys | grep -m 1 '^lru')
}

sim() { "$CORRAL_BIN/corral-sim" --sizes 10 --by objects --policies lru --threads 1 "$@"; }

# reads FILE [TEXT [OPTION]...]: the file has the same requests as `keys`, and the result contains the text.
reads()
{
    run sim "$1" "${@:3}"
    echo "$output"
    [[ $status == 0 && $output == *'(1000 reads), 50 distinct keys'*"$EXPECTED"* && $output == *"${2:-}"* ]]
}

refuses()
{
    run sim "$1"
    echo "$output"
    [[ $status == 1 && $output == *"$2"* ]]
}

# rows FORMAT [HEADER]: writes the file `trace`.
rows() { awk -v header="${2:-}" "NR == 1 && header { print header } { print $1 }" keys >trace; }

@test "xz, bzip2, tar and zip are unpacked, and damage is noticed" {
    needs xz bzip2
    xz -0 -k keys
    bzip2 -k keys
    [[ $(sim keys.xz 2>&1) != *libarchive* ]] || needs libarchive
    mkdir -p parts/.git
    echo main >parts/.git/HEAD
    echo 'about, this trace' >parts/README
    { echo key && head -n 400 keys; } | head -c -1 >parts/1.csv
    { echo key && tail -n 600 keys; } | gzip >parts/2.csv.gz
    for name in a.tar a.tar.gz a.tar.bz2; do
        tar --sort=name -caf $name parts
        reads $name 'The 2 files of the archive are read as one trace.'
    done
    python3 -m zipfile -c keys.zip keys
    for name in keys.xz keys.bz2 keys.zip a.tar.gz; do
        reads - <$name
        head -c 300 $name >short
        refuses short 'short: '
    done
    head -c 2400 a.tar >short
    refuses short 'cannot be unpacked'
    echo '1 2 3' >parts/3.tr
    tar --sort=name -cf mixed.tar parts
    refuses mixed.tar 'mixed.tar/parts/3.tr: does not continue the trace'
    tar -cf nested.tar a.tar.gz
    refuses nested.tar 'an archive inside an archive'
    tar -cf none.tar parts/README
    refuses none.tar 'contains no trace'
    cp keys '[Content_Types].xml'
    python3 -m zipfile -c book.xlsx ./*.xml
    refuses book.xlsx 'is a workbook'
}

@test "the files of an archive are chosen by their names, also with accents, and their checksums count" {
    python3 - <<'END'
import gzip, io, tarfile, zipfile
keys = open("keys", "rb").read()
with zipfile.ZipFile("accent.zip", "w") as archive:
    archive.writestr("M\u00e4rz/README.md", "Our traffic\n")
    archive.writestr("M\u00e4rz/.ipynb_checkpoints/keys", keys)
    archive.writestr("M\u00e4rz/keys", keys)
open("nameless.zip", "wb").write(open("accent.zip", "rb").read().replace(b"\xc3\xa4rz/README", b"\xc3\xffrz/README"))
whole = gzip.compress(keys, 0)
for name, content in dict(whole=whole, damaged=whole[:99] + b"x" + whole[100:], short=whole[:-8]).items():
    with tarfile.open(name + ".tar", "w") as tar, zipfile.ZipFile(name + ".zip", "w") as archive:
        for member, data in ("empty.gz", gzip.compress(b"")), ("keys.gz", content):
            info = tarfile.TarInfo(member)
            info.size = len(data)
            tar.addfile(info, io.BytesIO(data))
            archive.writestr(member, data)
END
    [[ $(sim whole.tar 2>&1) != *libarchive* ]] || needs libarchive
    LC_ALL=C reads accent.zip
    refuses nameless.zip 'a file whose name cannot be read'
    for type in tar zip; do
        reads whole.$type
        refuses damaged.$type "damaged.$type/keys.gz: the gzip data is damaged"
        refuses short.$type 'ends too early'
    done
}

@test "a Git LFS pointer, and binary data that begins like UTF-16, are not taken for keys" {
    printf '%s\n' 'version https://git-lfs.github.com/spec/v1' 'oid sha256:4d7a' 'size 12345' >trace
    refuses trace 'git lfs pull'
    python3 -c 'import random; open("trace", "wb").write(b"]\0" + random.Random(1).randbytes(4000))'
    refuses trace 'is neither text'
}

@test "UTF-16 is read across buffers, and refused if it is damaged or has no mark" {
    seq 200000 | awk '{ print "\360\237\230\200" $1 % 7 }' >plain
    iconv -f UTF-8 -t UTF-16 plain >wide
    "$CORRAL_BIN/corral-sim" wide --sizes 3 --policies lru | grep '200000 requests.*, 7 distinct keys'
    head -c -1 wide >trace
    refuses trace 'is not valid UTF-16'
    { cat wide && printf '\075\330z\000\n\000'; } >trace
    refuses trace 'is not valid UTF-16'
    seq 5000 | iconv -t UTF-16LE >trace
    refuses trace 'UTF-16 without a byte-order mark'
}

@test "binary keys are told apart by their width, and other records are refused" {
    python3 - <<'END'
import random, struct
keys = [int(line) for line in open("keys")]
for name, record in dict(small32=lambda k: struct.pack(">I", k), little32=lambda k: struct.pack("<I", k * 99991),
                         small64=lambda k: struct.pack(">Q", k), hashed64=lambda k: random.Random(k).randbytes(8),
                         wide=lambda k: random.Random(k).randbytes(12), noise=lambda k: random.randbytes(8),
                         vscsi=lambda k: struct.pack("<IIIHHQQ", 1, 1024, 1, 0x28, 256, k, 7)).items():
    open(name, "wb").write(b"".join(map(record, keys)))
END
    reads small32 'every 4 bytes'
    reads little32 'every 4 bytes'
    reads small64 'every 8 bytes'
    reads hashed64 'every 8 bytes'
    reads hashed64 keys64 --format keys64
    reads vscsi '50 KiB'
    refuses wide '--format keys32 or keys64'
    refuses noise '--format keys32 or keys64'
    { printf PAR1 && cat small32; } | refuses - 'is neither text'
    printf x >>small32
    refuses small32 'in the middle of a record of 4 bytes'
}

@test "the tables of public traces are recognised" {
    rows 'NR "\t-" $1 "\tjpeg\t1024\t1.5E-4"' 'relative_unix\thashed_path_query\timage_type\tresponse_size\ttime_firstbyte'
    reads trace $'50 KiB\nTaken for Wikimedia'
    sed 1d trace | reads - '50 KiB'
    rows 'NR "\t" $1 "\t1024\t0.2"' 'relative_unix\thashed_host_path_query\tresponse_size\ttime_firstbyte'
    reads trace '50 KiB'
    rows 'NR ",a" $1 ",1," ($1 % 2 ? "-1,1024" : "1024,7") ",5,-1,-1,60,0.1\n" NR ",-,1,1,1,1,-1,-1,-1,0.1"' \
        timestamp,cacheKey,OpType,objectSize,responseSize,responseHeaderSize,rangeStart,rangeEnd,TTL,SamplingRate
    reads trace '50 KiB, times in milliseconds'
    for format in '"20160201164600 ab" int($1 / 2), $1 % 2 * 5, "m 1024 1 PHONE 1"' '$1 % 2 "," int($1 / 2) ",1024,R," NR ".5"' \
        '"3,R," $1 ",1024,1577808000000626"'; do
        rows "$format"
        reads trace '50 KiB'
    done
    for format in '"l 0x1f" $1, NR % 7' '"s 0x1f" $1, "1 1 100"' 'NR, "1190146243.326 http://a.org/" $1, "-"' \
        'NR ".25 10.0.0.1 10.0.0.2 GETVIDEO v" $1, "10.0.0.3"'; do
        rows "$format"
        reads trace 'Taken for'
    done
}

@test "a guess about columns is shown, and a doubtful one is refused" {
    rows 'NR, $1, 1024, 3'
    reads trace 'Guessed the columns time,key,size'
    for format in 'NR, "get", $1' 'NR, $1, NR % 9 ? 200 : 404' 'NR, $1, NR % 97 + 1' 'NR, $1, NR % 2' '$1, NR, 100' \
        'NR, $1, 0, $1 * 100' 'NR, $1, 5, "m", 20000'; do
        rows "$format"
        refuses trace 'say which is which'
    done
    reads trace '250 bytes' --format tr
    rows '"12:00:00." NR, $1'
    refuses trace 'a line is probably more than a key'
}

@test "the id of a request is not taken for the key" {
    rows '"{\"id\":" NR ",\"http.request.uri\":\"/" $1 "\"}"'
    reads trace
    rows 'NR ",/" $1' id,url
    reads trace
    rows 'NR "," $1' id,product
    refuses trace 'probably identifies the request'
    rows '$1 "," NR' id,product
    reads trace 'Guessed that `id` is the key'
}

@test "the logs of MONITOR and watch are found behind prefixes and in quotes" {
    rows '1700000000 + NR ".123456 [0 [::1]:5] \"GET\" \"a\\\"\\n" $1 "\""' OK
    for edit in 's/["\\]/\\&/g; s/.*/"&"/' 's/"/""/g; s/.*/7,"&",x/' 's/^/2026-09-21T14:13:20.000000000Z /' 's/^/a.log:12:/' \
        's/["\\]/\\&/g; s/.*/{"id":1,"message":"&\\n"}/'; do
        sed "$edit" trace | reads - 'stdin: monitor'
    done
    rows '"cache-1 | ts=1700000000.1 gid=" NR " type=item_get key=k" $1 " status=found clsid=1 cfd=20 size=7"'
    reads trace 'trace: watch'
}

@test "points that may separate thousands are not silently taken for decimals" {
    for table in 'key;ttl\na;3.600' 'time;key\n1.037;a' 'key,ttl\na,900\nb,3.600' 'key\tcost\na\t1.250\nb\t30' \
        'time,key\n999.999,a\n1.000.001,a'; do
        printf '%b\n' "$table" | refuses - 'may separate thousands'
    done
    printf 'key,ttl\na,3.600\n' | sim - | grep 'Guessed that numbers like 1.500 have decimals'
    printf 'time;key\n0.999;a\n1.000;a\n' | sim - >table
    not grep Guessed table
}
