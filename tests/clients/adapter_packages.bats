#!/usr/bin/env bats
# Installs the packages of docs/adapters as their READMEs say. No test needs a registry.
# bats file_tags=extended

setup()
{
    load ../system/helper
    load clients
    SOURCE=$BATS_TEST_DIRNAME/../..
    export npm_config_cache=$BATS_TEST_TMPDIR/cache npm_config_offline=true npm_config_update_notifier=false
    cd "$BATS_TEST_TMPDIR" || return
}

teardown() { stop_all; }

# is_documented ADAPTER DIRECTORY: the installed package has the project's licence and its own README.
is_documented()
{
    cmp "$SOURCE/LICENSE" "$2/LICENSE" && cmp "$SOURCE/docs/adapters/$1/README.md" "$2/README.md"
}

# installs PACKAGE: a new application can load the hook and call cached(), finds its types, and gets no other source file.
installs()
{
    mkdir app dependency
    echo '{"name": "require-in-the-middle", "version": "8.0.1"}' >dependency/package.json
    echo 'exports.Hook = function (libraries) { console.log(libraries[0]); };' >dependency/index.js
    cd app || return
    echo '{}' >package.json
    npm install --no-audit --no-fund ../dependency "$1"
    NODE_OPTIONS='--import corral-cached/register' run node --input-type=module -e "
        import { cached } from 'corral-cached';
        console.log(await cached({ call: async () => ['state', 'live', 'value', 'hello'] }, 'key', 60, null));"
    [ "${lines[*]}" = "ioredis hello" ]
    cd node_modules/corral-cached || return
    grep -q 'export function cached' "$(node -p 'require("./package.json").types')"
    [ -z "$(find . -type f ! -name '*.mjs' ! -name cached.d.mts ! -name package.json ! -name README.md ! -name LICENSE)" ]
    [ -z "$(find . -path '*/nextjs/*.mjs')" ]
}

@test "corral-cached installs from a packed tarball" {
    needs npm
    installs "$PWD/$(npm pack --silent "$SOURCE/docs/adapters/node")"
    is_documented node .
}

@test "corral-cached installs from a git URL" {
    needs npm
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

@test "corral-nextjs installs from a packed tarball" {
    needs npm
    mkdir ioredis
    echo '{"name": "ioredis", "version": "6.2.0"}' >ioredis/package.json
    echo 'module.exports = require("events");' >ioredis/index.js # a client that connects to nothing
    echo '{}' >package.json
    npm install --no-audit --no-fund ./ioredis "./$(npm pack --silent "$SOURCE/docs/adapters/nextjs")"
    is "function function" node --input-type=module -e "
        import Handler from 'corral-nextjs/cache-handler.mjs';
        import handler from 'corral-nextjs/use-cache-handler.mjs';
        console.log(typeof new Handler().get, typeof handler.get);"
    is_documented nextjs node_modules/corral-nextjs
}

@test "corral-django installs from a wheel" {
    python_with django_redis,pip,setuptools,wheel "python3-django-redis and python3-pip"
    cp -r "$SOURCE/docs/adapters/django" source
    export PIP_NO_INDEX=1 PIP_NO_CACHE_DIR=1
    "$PYTHON" -m pip wheel --no-deps --no-build-isolation ./source
    "$PYTHON" -m pip install --no-deps --target installed corral_django-*.whl
    serve
    PYTHONPATH=installed is "page None" "$PYTHON" -c "
from django.conf import settings
from django.core.cache import cache
settings.configure(CACHES={'default': {'BACKEND': 'corral_cache.CorralDjangoRedisCache', 'LOCATION': 'redis://127.0.0.1:$PORT'}})
before = cache.get_or_set('key', 'page', tags=['shoes'])
cache.delete_tags('shoes')
print(before, cache.get('key'))"
    cmp "$SOURCE/LICENSE" "$(find installed -name LICENSE)"
    grep -q '^# corral-django' installed/*.dist-info/METADATA
}

@test "corral_cache_store installs from a gem, with both names of its class" {
    needs gem
    ruby -e 'gem "activesupport"; gem "redis"' || skip "Rails is missing: install ruby-activesupport and ruby-redis"
    cp -r "$SOURCE/docs/adapters/rails" source
    (cd source && gem build)
    export GEM_HOME=$PWD/installed
    gem install --local --no-document source/*.gem
    serve
    is '["ActiveSupport::Cache::CorralCacheStore", "page", nil]' ruby -ractive_support -e "
        cache = ActiveSupport::Cache.lookup_store(:corral_cache_store, url: 'redis://127.0.0.1:$PORT')
        cache.write('key', 'page', tags: 'shoes')
        before = cache.read('key')
        Corral::CacheStore.new(url: 'redis://127.0.0.1:$PORT').delete_tags('shoes')
        p [cache.class.name, before, cache.read('key')]"
    is_documented rails installed/gems/corral_cache_store-*
}

# composer_installs FRAMEWORK CLASS AUTOLOADER: the class loads under both names, and as a copy in the application.
# The framework comes from the distribution.
composer_installs()
{
    local adapter=${1,,} old="App\\Cache\\$2" new="Corral\\$1\\$2"

    needs composer
    php -r "require '$3';" || skip "$1 is missing: install php-illuminate-cache and php-symfony-cache"
    export COMPOSER_HOME=$PWD/home COMPOSER_DISABLE_NETWORK=1 COMPOSER_NO_INTERACTION=1 COMPOSER_ALLOW_SUPERUSER=1
    composer archive --format=zip --working-dir "$SOURCE/docs/adapters/$adapter" --dir "$PWD/packages"
    echo '{"repositories": {"packagist.org": false},
           "replace": {"symfony/cache": "*", "illuminate/cache": "*", "illuminate/redis": "*"}}' >composer.json
    composer config repositories.corral artifact packages
    composer require "corral/$adapter-cache"
    is_documented "$adapter" "vendor/corral/$adapter-cache"
    cp "$SOURCE/docs/adapters/$adapter/$2.php" copy.php
    for file in vendor/autoload.php copy.php; do
        is 1 php -r "require '$3'; require '$file'; echo class_exists('$new');"
        is "$new" php -r "require '$3'; require '$file'; echo get_parent_class('$old');"
    done
}

@test "corral/symfony-cache installs from an archive, with both names of its class" {
    composer_installs Symfony CorralTagAwareAdapter Symfony/Component/Cache/autoload.php
}

@test "corral/laravel-cache installs from an archive, with both names of its class" {
    composer_installs Laravel CorralStore Illuminate/Cache/autoload.php
}
