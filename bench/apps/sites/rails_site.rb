# A Rails site with a pool of connections, served by Puma. ../README.md describes its requests.
%w[fileutils logger rails active_record/railtie action_controller/railtie redis connection_pool rack/handler/puma].each { require _1 }

THREADS = 40
PORTS = ENV["CACHE_PORTS"].split
ENV["RAILS_ENV"] = "production"
ENV["DATABASE_URL"] = "mysql2://localhost/site?socket=#{ENV['DB_SOCKET']}&pool=#{THREADS}"
FileUtils.mkdir_p("app/views/pages")
File.write("app/views/pages/fragment.html.erb", "<% cache article do %><%= page %><% end %>")

class Site < Rails::Application
  config.load_defaults 6.1
  config.root = Dir.pwd
  config.secret_key_base = "benchmark"
  config.eager_load = config.public_file_server.enabled = false
  config.cache_classes = config.allow_concurrency = config.api_only = true
  config.logger = Logger.new($stderr)
  config.log_level = :error
  config.active_record.cache_versioning = false
  config.cache_store = :redis_cache_store, {
    namespace: "app", **(Rails.gem_version >= Gem::Version.new("7.1") ? { pool: { size: THREADS } } : { pool_size: THREADS }),
    # Each connection goes to the next node, as through a load balancer. It has the timeouts that Rails gives it.
    redis: -> { ActiveSupport::Cache::RedisCacheStore.build_redis(url: "redis://127.0.0.1:#{PORTS.rotate!.first}") },
    error_handler: ->(exception:, **) { raise exception } # Rails would take an error for a miss
  }
end
Site.initialize!

class Article < ActiveRecord::Base
  attr_accessor :page_key

  after_commit { Rails.cache.delete(page_key) if page_key }
end

class VersionedArticle < Article
  self.cache_versioning = true # the default of Rails
end

class PagesController < ActionController::Base
  helper_method :page
  before_action { sleep [request.headers["Start"].to_f - Time.now.to_f, 0].max }

  def read = render(plain: Rails.cache.fetch(key, expires_in: request.headers["Ttl"].to_i) { page })
  def fragment = render(:fragment, locals: { article: Article.find(params[:id]) })
  def versioned_fragment = render(:fragment, locals: { article: VersionedArticle.find(params[:id]) })
  def edit = save(page_key: key)

  def commit_late
    Article.transaction do
      save
      Rails.cache.delete(key)
      sleep 0.1
    end
  end

  private

  def key = "page/#{params[:section]}/#{params[:id]}"

  def page
    slow = "SLEEP(#{request.headers['Seconds'].to_f}) AS visit_#{request.headers['Visit'].to_i}"
    "version #{Article.select(:version, slow).find(params[:id]).version} at #{Time.now.to_f}"
  end

  def save(**attributes)
    article = Article.find(params[:id])
    article.update!(version: article.version + 1, **attributes)
    render plain: "version #{article.version}"
  end
end

Site.routes.draw { %w[read fragment versioned_fragment edit commit_late].each { get "#{_1}/:section/:id" => "pages##{_1}" } }
GC.disable # its pauses would spread a burst, and look like slow replies
Rack::Handler::Puma.run(Rails.application, Host: "127.0.0.1", Port: ENV["PORT"], Threads: "#{THREADS}:#{THREADS}")
