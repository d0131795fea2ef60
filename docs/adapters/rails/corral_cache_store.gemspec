# frozen_string_literal: true

Gem::Specification.new do |spec|
  spec.name = "corral_cache_store"
  spec.version = "1.1.1"
  spec.summary = "Rails' cache with tags, kept by Corral"
  spec.authors = ["The Corral authors"]
  spec.license = "BSD-2-Clause"
  spec.files = ["corral_cache_store.rb", "active_support/cache/corral_cache_store.rb", "LICENSE", "README.md"]
  spec.require_paths = ["."]
  spec.required_ruby_version = ">= 2.7"
  spec.add_dependency "activesupport", ">= 6.1"
end
