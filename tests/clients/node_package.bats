#!/usr/bin/env bats
# Installs the Node adapter in the ways that docs/adapters/README.md shows. No test needs the npm registry.
# bats file_tags=extended

setup()
{
    load ../system/helper
    needs npm
    SOURCE=$BATS_TEST_DIRNAME/../..
    export npm_config_cache=$BATS_TEST_TMPDIR/cache npm_config_offline=true npm_config_update_notifier=false
    cd "$BATS_TEST_TMPDIR" || return
}

# installs PACKAGE: a new application can call cached(), finds its types, and gets no other source file.
installs()
{
    mkdir app
    cd app || return
    echo '{}' >package.json
    npm install --no-audit --no-fund "$1"
    run node --input-type=module -e "
        import { cached } from 'corral-cached';
        console.log(await cached({ call: async () => ['state', 'live', 'value', 'hello'] }, 'key', 60, null));"
    [ "$output" = hello ]
    cd node_modules/corral-cached || return
    grep -q 'export function cached' "$(node -p 'require("./package.json").types')"
    [ -z "$(find . -type f ! -name 'cached.*' ! -name package.json ! -name README.md ! -name LICENSE)" ]
}

@test "corral-cached installs from a packed tarball" {
    installs "$PWD/$(npm pack --silent "$SOURCE/docs/adapters/node")"
}

@test "corral-cached installs from a git URL" {
    needs git
    git init -q repository
    tar -C "$SOURCE" -c package.json .gitignore Makefile docs/adapters | tar -C repository -x
    git -C repository add .
    git -C repository -c user.name=test -c user.email=test@example.com commit -qm test
    installs "git+file://$PWD/repository"
}

@test "both package.json files of corral-cached agree" {
    sed '\|"//"|d; s|docs/adapters/node/||g' "$SOURCE/package.json" | diff - "$SOURCE/docs/adapters/node/package.json"
}
