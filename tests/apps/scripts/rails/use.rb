class User < ActiveRecord::Base
  has_many :posts
  validates :email, uniqueness: { case_sensitive: false }
end

class Post < ActiveRecord::Base
  belongs_to :user
  attribute :reading_time, :interval
end

bo = User.create!(email: "bo@example.com", last_address: "192.0.2.1", preferences: { theme: "dark" })
bo.posts.create!(headline: "Hello", tags: %w[a b], price: "1.50", reading_time: 90.minutes)
p bo.reload, User.new(email: "BO@example.com").valid?
p Post.order(:headline).pluck(:headline, :tags, :price, :reading_time, :views)
p User.joins(:posts).group(:email).order(:email).count
p User.eager_load(:posts).where("preferences @> ?", { theme: "dark" }.to_json).limit(1).map { |user| user.posts.size }
User.upsert_all([{ email: "bo@example.com", preferences: {} }], unique_by: :email)
bo.with_lock do
  User.transaction(requires_new: true) { User.insert!({ email: "bo@example.com" }) }
rescue ActiveRecord::RecordNotUnique => error
  puts error.message
end
bo.destroy!
p Post.count
