class CreateBlog < ActiveRecord::Migration[6.1]
  def change
    enable_extension "pgcrypto"
    create_table :users, comment: "Who writes" do |t|
      t.string :email, null: false, index: { unique: true }
      t.inet :last_address
      t.jsonb :preferences, default: {}
      t.integer :lock_version, default: 0
    end
    create_table :posts, id: :uuid do |t|
      t.references :user, foreign_key: { on_delete: :cascade }
      t.string :title, limit: 80, default: "Untitled"
      t.text :tags, array: true, default: []
      t.decimal :price, precision: 8, scale: 2
      t.interval :reading_time
      t.integer :views, default: -1
      t.timestamps
      t.index :created_at, order: :desc, where: "views > 0"
      t.check_constraint "views < 1000", name: "few_views"
    end
    rename_column :posts, :title, :headline
  end
end
